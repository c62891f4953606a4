package zookeeper

import (
	"context"
	"slices"

	"github.com/simba-go/simba/backend/registry"
)

func init() {
	registry.Register(registry.Scheme{
		Names:       []string{"zookeeper"},
		Usage:       "zookeeper://HOST:PORT,.../NAMESPACE",
		Open:        func(ctx context.Context, url string) (registry.Store, error) { return Open(ctx, url) },
		Migrate:     MigrateURL,
		IsParameter: func(name string) bool { return slices.Contains(parameterNames, name) },
	})
}
