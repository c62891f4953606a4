package postgres

import (
	"context"

	"github.com/simba-go/simba/backend/registry"
)

func init() {
	registry.Register(registry.Scheme{
		Names:       []string{"postgres", "postgresql"},
		Usage:       "postgres://HOST/DATABASE",
		Open:        func(ctx context.Context, url string) (registry.Store, error) { return OpenURL(ctx, url) },
		Migrate:     MigrateURL,
		IsParameter: isParameter,
	})
}
