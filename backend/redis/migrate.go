package redis

import (
	"context"
	"fmt"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/withholding"
)

// MigrateURL brings the namespace at a URL up to date, and waits as [Store.Migrate] does.
// It converts keys of format 1, which [Open] refuses; while a process of that format has a session,
// the error matches [ErrVersion]. It is safe to interrupt, to repeat and to run concurrently.
func MigrateURL(ctx context.Context, url string, options backend.MigrateOptions) (backend.Migration, error) {
	s, err := openURL(ctx, url)
	if err != nil {
		return backend.Migration{}, err
	}
	defer s.Close()
	steps, err := s.migrate(ctx, options)
	return backend.Migration{Steps: steps}, err
}

// Migrate brings the keys up to date, and waits while the server withholds leases: at the first use
// of the namespace, and after a restart or a failover. See [backend.MigrateOptions]. It is safe at
// any time.
func (s *Store) Migrate(ctx context.Context) error {
	_, err := s.migrate(ctx, backend.MigrateOptions{})
	return err
}

// MigrateNew is like [Store.Migrate], but declares that no client has ever used the namespace, so that
// it grants leases immediately. See [backend.MigrateOptions.New] for when that is safe.
//
// If the server withholds leases and has data of clients from before it started or took over, it
// keeps withholding them, and the error matches [ErrInherited].
func (s *Store) MigrateNew(ctx context.Context) error {
	_, err := s.migrate(ctx, backend.MigrateOptions{New: true})
	return err
}

func (s *Store) migrate(ctx context.Context, options backend.MigrateOptions) (steps []string, err error) {
	converted, err := s.convert(ctx, options.DryRun)
	if err != nil {
		return nil, err
	}
	if converted {
		steps = append(steps, "convert the tokens and notes of format 1")
	}
	recorded, wait, err := s.runMigration(ctx, options)
	steps = append(steps, recorded...)
	if err != nil || wait == 0 {
		return steps, err
	}
	if options.New {
		return steps, s.wrapErr(fmt.Errorf("namespace %q is not new: %w; the server grants leases again in %v",
			s.namespace, ErrInherited, wait.Round(time.Second)))
	}
	return steps, withholding.Await(ctx, options, func(ctx context.Context) (time.Duration, error) {
		_, wait, err := s.runMigration(ctx, options)
		return wait, err
	})
}

// runMigration runs migrate.lua. It returns its steps, and for how long the server still withholds
// leases from a client with the default lease.
func (s *Store) runMigration(ctx context.Context, options backend.MigrateOptions) (steps []string, wait time.Duration, err error) {
	args := []any{options.DryRun, options.New, withholding.Duration(s.maxLease).Microseconds(), s.maxLease.Microseconds()}
	answer, err := s.do(ctx, call{script: migrateScript, args: args})
	if err != nil {
		return nil, 0, err
	}
	var r replyReader
	if fields := r.fields(answer, 2); fields != nil {
		steps, wait = r.texts(fields[0]), r.duration(fields[1])
	}
	return steps, wait, s.wrapErr(r.err)
}

// convert converts keys of format 1, and reports whether there were any.
func (s *Store) convert(ctx context.Context, dryRun bool) (bool, error) {
	for cursor := "0"; ; {
		answer, err := s.do(ctx, call{script: convertScript, args: []any{cursor, dryRun}})
		if answer == nil {
			return false, err
		}
		var r replyReader
		if cursor = r.text(answer); cursor == "0" || r.err != nil {
			return true, s.wrapErr(r.err)
		}
	}
}
