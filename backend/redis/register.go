package redis

import (
	"context"

	"github.com/simba-go/simba/backend/registry"
)

func init() {
	registry.Register(registry.Scheme{
		Names:       []string{"redis", "rediss", "valkey", "valkeys"},
		Usage:       "redis[s]://HOST:PORT",
		Open:        func(ctx context.Context, url string) (registry.Store, error) { return Open(ctx, url) },
		Migrate:     MigrateURL,
		IsParameter: isParameter,
	})
}
