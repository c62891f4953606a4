package cas

import (
	"context"
	"errors"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
	"github.com/simba-go/simba/backend/internal/dataformat"
	"github.com/simba-go/simba/backend/internal/withholding"
)

// format is the format of the records. Format 2 adds only fields that format 1 may ignore and drop.
var format = dataformat.Record{Format: 2, OldestClient: 1}

// checkFormat returns an error if this program must not use the records.
func (s *Store) checkFormat(ctx context.Context) error {
	e, err := s.kv.Get(ctx, formatKey)
	if err == nil {
		_, err = format.Check(e.Value)
	}
	return err
}

// Migrate records the format of the data, and waits while an empty store withholds leases; see
// [backend.MigrateOptions]. It is safe at any time, even beside running clients and other migrations.
func (s *Store) Migrate(ctx context.Context) error {
	_, err := s.MigrateWithOptions(ctx, backend.MigrateOptions{})
	return err
}

// MigrateNew is like [Store.Migrate], but declares that no client has ever used the store, so that
// it grants leases immediately. See [backend.MigrateOptions.New] for when that is safe.
// A KV that never loses data may call it at each start.
func (s *Store) MigrateNew(ctx context.Context) error {
	_, err := s.MigrateWithOptions(ctx, backend.MigrateOptions{New: true})
	return err
}

// MigrateWithOptions is like [Store.Migrate], and lists the steps.
func (s *Store) MigrateWithOptions(ctx context.Context, options backend.MigrateOptions) (m backend.Migration, err error) {
	if s.life.Ended() {
		return m, ErrClosed
	}
	if m.Steps, err = s.recordFormat(ctx, options); err != nil {
		return backend.Migration{}, err
	}
	if !options.New {
		return m, withholding.Await(ctx, options, (&migrationWait{store: s}).remaining)
	}
	declare := false
	err = s.changeState(ctx, func(state *stateRecord, exists bool) bool {
		declare = state.New || !exists
		state.New = false
		return declare && !options.DryRun
	})
	if declare && err == nil {
		m.Steps = append(m.Steps, "declare the store "+backend.StepDeclaresNew)
	}
	return m, err
}

// recordFormat writes the record of the format, unless it is up to date.
func (s *Store) recordFormat(ctx context.Context, options backend.MigrateOptions) (steps []string, err error) {
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		e, err := s.kv.Get(ctx, formatKey)
		if err != nil {
			return nil, err
		}
		if steps, err = format.Steps(e.Value); len(steps) == 0 || options.DryRun {
			return steps, err
		}
		if _, err = s.kv.Put(ctx, formatKey, format.Encode(), e.Version); !errors.Is(err, ErrChanged) {
			return steps, err
		}
	}
}
