package stores

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/simba-go/simba/backend/mysql"
	"github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/internal/startup/setting"
)

// OpenSource is like OpenExisting, but accepts a read-only server if the URL leads to no other.
func (l Location) OpenSource(ctx context.Context) (store registry.Store, isReadOnly bool, err error) {
	store, err = l.OpenExisting(ctx)
	isReadOnly = errors.Is(err, mysql.ErrReadOnly) || errors.Is(err, postgres.ErrReadOnly) ||
		errors.Is(err, pgconn.ErrReadOnlyConnection)
	if isReadOnly {
		store, err = l.Open(setting.AllowReadOnly(ctx))
	}
	return store, isReadOnly, err
}

// OpenForDryRun is like Open, but an empty store in memory stands in for a SQLite file that does not exist.
func (l Location) OpenForDryRun(ctx context.Context) (registry.Store, error) {
	store, err := l.OpenExisting(ctx)
	if LacksFile(err) {
		store, err = registry.Open(ctx, "memory:")
		return absentFile{store}, err
	}
	return store, err
}

// absentFile has the methods by which a dry run sees that the file's tokens could be raised.
type absentFile struct{ registry.Store }

func (absentFile) GreatestToken(context.Context) (uint64, error) { return 0, sqlite.ErrNoFile }
func (absentFile) RaiseTokens(context.Context, uint64) error     { return sqlite.ErrNoFile }

// LacksFile reports whether err means that no process has created the file of the store yet.
func LacksFile(err error) bool { return errors.Is(err, sqlite.ErrNoFile) }
