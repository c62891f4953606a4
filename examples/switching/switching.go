// Package switching has code of docs/recipes/switching.md and docs/locks.md:
// parts of a service before and after its move to Simba. The part for robfig/cron is among the
// tests of the module adapters.
package switching

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/mysql"
	"github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/backend/registry"
)

func openPostgres(ctx context.Context, dsn string) (*postgres.Store, error) {
	if _, err := postgres.MigrateURL(ctx, dsn, backend.MigrateOptions{}); err != nil {
		return nil, err
	}
	return postgres.Open(ctx, dsn)
}

func openMySQL(ctx context.Context, dsn string) (*mysql.Store, error) {
	if _, err := mysql.MigrateURL(ctx, dsn, backend.MigrateOptions{}); err != nil {
		return nil, err
	}
	return mysql.Open(ctx, dsn) // such as app:password@tcp(db:3306)/app_simba
}

func openRedis(ctx context.Context, url string) (*redis.Store, error) {
	return redis.Open(ctx, url) // such as redis://:password@host:6379/0
}

func awaitStore(ctx context.Context, dsn string) (registry.Store, error) {
	for {
		store, err := openPostgres(ctx, dsn)
		if err == nil {
			return store, nil
		}
		if errors.Is(err, backend.ErrURL) || errors.Is(err, backend.ErrPermission) || errors.Is(err, backend.ErrVersion) {
			return nil, err
		}
		slog.Warn("waiting for the store", "err", err)
		select {
		case <-time.After(2 * time.Second):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func openSimba(ctx context.Context, store registry.Store) (client *simba.Client, closeAll func(), err error) {
	client, err = simba.Open(ctx, store, simba.WithBaseContext(ctx))
	if err != nil {
		return nil, nil, errors.Join(err, store.Close())
	}
	return client, func() {
		// Close waits for a Drain and hands the jobs over, even if ctx is done.
		if err := errors.Join(client.Close(ctx), store.Close()); err != nil {
			slog.Error("the shutdown is incomplete", "err", err)
		}
	}, nil
}

func cleanUpWithTicker(ctx context.Context, cleanUp func(context.Context) error) {
	ticker := time.NewTicker(24 * time.Hour)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if err := cleanUp(ctx); err != nil {
				slog.Error("the cleanup has failed", "err", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

func cleanUpWithSimba(client *simba.Client, cleanUp func(context.Context) error) error {
	_, err := client.Schedule("cleanup", simba.Rate(24*time.Hour),
		func(ctx context.Context, _ *simba.Term) error { return cleanUp(ctx) },
		simba.Reliable())
	return err
}

func refreshAll(ctx context.Context, pool chan<- func(), feeds []string, refresh func(context.Context, string) error) error {
	results := make(chan error, len(feeds))
	for _, feed := range feeds {
		pool <- func() {
			err := simba.CheckHandover(ctx)
			if err == nil {
				err = refresh(ctx, feed)
			}
			results <- err
		}
	}
	var errs []error
	for range feeds {
		errs = append(errs, <-results)
	}
	return errors.Join(errs...)
}

func remindWithSimba(client *simba.Client, remind func(ctx context.Context, from, before time.Time) error) error {
	_, err := client.Schedule("reminders", simba.Cron("* * * * *", "UTC"), func(ctx context.Context, _ *simba.Term) error {
		tick := simba.TickOf(ctx)
		from := tick.Time.Add(-time.Duration(tick.Skipped) * time.Minute)
		return remind(ctx, from, tick.Time.Add(time.Minute))
	}, simba.Reliable())
	return err
}

func settleWithAdvisoryLock(ctx context.Context, db *sql.DB, account int, settle func(context.Context) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // releases the lock
	if _, err := tx.ExecContext(ctx, "SELECT pg_advisory_xact_lock($1)", account); err != nil {
		return err
	}
	return settle(ctx)
}

func settleWithSimba(ctx context.Context, client *simba.Client, account int, settle func(context.Context) error) error {
	return client.WithLock(ctx, fmt.Sprint("account-", account),
		func(ctx context.Context, _ *simba.Term) error { return settle(ctx) })
}
