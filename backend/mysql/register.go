package mysql

import (
	"context"

	"github.com/simba-go/simba/backend/registry"
)

func init() {
	registry.Register(registry.Scheme{
		Names:       []string{"mysql"},
		Usage:       "mysql://HOST/DATABASE",
		Open:        func(ctx context.Context, url string) (registry.Store, error) { return OpenURL(ctx, url) },
		Migrate:     MigrateURL,
		IsParameter: isParameter,
	})
}
