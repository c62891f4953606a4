package stores

import (
	"context"
	"errors"

	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/backend/sqlite"
)

// OpenForDryRun is like Open, but an empty store in memory stands in for a SQLite file that does not exist.
func (l Location) OpenForDryRun(ctx context.Context) (registry.Store, error) {
	store, err := l.OpenExisting(ctx)
	if errors.Is(err, sqlite.ErrNoFile) {
		return registry.Open(ctx, "memory:")
	}
	return store, err
}
