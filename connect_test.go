package simba

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/startup"
	"github.com/simba-go/simba/internal/startup/setting"
	"github.com/simba-go/simba/internal/testkit/testclock"
)

// These tests need an exact timing of the migration. test/connect has all other cases.

type closableStore struct{ backend.Store }

func (closableStore) Close() error { return nil }

// attemptOnSQL makes one attempt to connect, and closes the client. The store counts as an SQL
// database, and migrate and open give the results of its two steps.
func attemptOnSQL(ctx context.Context, t *testing.T, migrate, open func(context.Context) error) error {
	clock := testclock.New(t)
	scheme := registry.Scheme{
		Migrate: func(ctx context.Context, _ string, _ backend.MigrateOptions) (backend.Migration, error) {
			return backend.Migration{}, migrate(ctx)
		},
		Open: func(ctx context.Context, _ string) (registry.Store, error) {
			if err := open(ctx); err != nil {
				return nil, err
			}
			return closableStore{memory.New(memory.WithClock(clock))}, nil
		},
	}
	quiet := WithLogger(slog.New(slog.DiscardHandler))
	o, params, _ := readOptions([]Option{WithMigration(), WithAwaitStore(), WithClock(clock), quiet})
	c := connector{address: startup.Address{Kind: "postgres", Scheme: scheme}, options: o, params: params}
	client, err := c.attempt(ctx)
	if err != nil {
		return err
	}
	return client.Close(t.Context())
}

func TestServerStartsBetweenMigrationAndOpening(t *testing.T) {
	for _, unusable := range []error{setting.ErrNoTables, backend.ErrVersion} {
		synctest.Test(t, func(t *testing.T) {
			isUp, tables := false, unusable
			migrate := func(context.Context) error {
				if !isUp {
					return errors.New("connection refused")
				}
				tables = nil
				return nil
			}
			open := func(context.Context) error {
				isUp = true
				return tables
			}
			if err := attemptOnSQL(t.Context(), t, migrate, open); err != nil {
				t.Errorf("after %q: %v", unusable, err)
			}
		})
	}
}

func TestBlockedMigrationLeavesTimeToOpen(t *testing.T) {
	blocked := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	for deadline, want := range map[time.Duration]time.Duration{
		4 * time.Second: 3 * time.Second,
		time.Hour:       time.Minute,
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			begun := time.Now()
			err := attemptOnSQL(ctx, t, blocked, context.Context.Err)
			if took := time.Since(begun).Round(time.Second); err != nil || took != want {
				t.Errorf("with a deadline of %v: got %v after %v, want a client after %v", deadline, err, took, want)
			}
		})
	}
}

func TestMissingTablesGetAdviceOnlyWithoutTheMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := attemptOnSQL(t.Context(), t, func(context.Context) error { return nil },
			func(context.Context) error { return setting.ErrNoTables })
		if !errors.Is(err, setting.ErrNoTables) || strings.Contains(err.Error(), "WithMigration") {
			t.Errorf("got %v, want the error without advice about an option that is set", err)
		}
	})
}
