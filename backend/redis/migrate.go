package redis

import (
	"context"
	"fmt"
	"time"

	"github.com/simba-go/simba/backend"
)

// MigrateURL brings the namespace at a URL up to date, and declares it new as [Store.Migrate] does.
// It converts keys of format 1, which [Open] refuses; while a process of that format has a session,
// the error matches [ErrVersion]. It is safe to interrupt, to repeat and to run concurrently.
//
// Do not call it at each start: just after a loss of data, it can give a lease two holders.
func MigrateURL(ctx context.Context, url string, options backend.MigrateOptions) (backend.Migration, error) {
	s, err := openURL(ctx, url)
	if err != nil {
		return backend.Migration{}, err
	}
	defer s.Close()
	steps, err := s.migrate(ctx, options.DryRun)
	return backend.Migration{Steps: steps}, err
}

// Migrate declares that the namespace is new, so that the server grants leases at once. Without it, a server that sees a
// namespace for the first time grants nothing for one lease duration, because another server may have granted leases before.
//
// Migrate is safe if, within the last lease duration, no client of the namespace was connected to another server, or to this
// server before its data were deleted. If the namespace had sessions when this server first saw it, as after a restart with its
// data or after a failover, the server keeps withholding grants, and Migrate returns [ErrInherited].
//
// Migrate also brings the keys up to date, as [MigrateURL] does.
//
// Do not call it at each start: just after a loss of data, it can give a lease two holders.
func (s *Store) Migrate(ctx context.Context) error {
	_, err := s.migrate(ctx, false)
	return err
}

func (s *Store) migrate(ctx context.Context, dryRun bool) (steps []string, err error) {
	converted, err := s.convert(ctx, dryRun)
	if err != nil {
		return nil, err
	}
	if converted {
		steps = append(steps, "convert the tokens and notes of format 1")
	}
	answer, err := s.do(ctx, call{script: migrateScript, args: []any{dryRun}})
	if err != nil {
		return steps, err
	}
	var r replyReader
	if fields := r.fields(answer, 3); fields != nil {
		steps = append(steps, r.texts(fields[0])...)
		if sessions, wait := r.number(fields[1]), r.duration(fields[2]); sessions > 0 {
			return steps, s.wrapErr(fmt.Errorf("%w: namespace %q has %d old sessions; the server grants leases again in %v",
				ErrInherited, s.namespace, sessions, wait.Round(time.Second)))
		}
	}
	return steps, s.wrapErr(r.err)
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
