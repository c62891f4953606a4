package etcd

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
	"github.com/simba-go/simba/backend/internal/dataformat"
)

// format is the format of the keys. Format 2 adds only keys that format 1 does not read.
var format = dataformat.Record{Format: 2, OldestClient: 1}

// checkFormat returns an error if this program must not use the namespace.
func (s *Store) checkFormat(ctx context.Context) error {
	answers, _, err := s.read(ctx, clientv3.OpGet(s.keys.format()))
	if err == nil {
		_, err = format.Check(value(answers[0].Kvs))
	}
	return err
}

// Migrate records the format of the data, and declares that the namespace is new, so that it grants
// leases immediately. Without it, a namespace that a client has created withholds leases (see
// [Options]), because the cluster may have lost its data. So do not call Migrate just after a loss
// or a restore. At any other time it is safe, even beside running clients and other calls of Migrate.
//
// Do not call it at each start, because a process may start just after such a loss.
func (s *Store) Migrate(ctx context.Context) error {
	_, err := s.migrate(ctx, backend.MigrateOptions{})
	return err
}

// MigrateURL does the work of [Store.Migrate] for the namespace of a URL, and lists the steps.
//
// Do not call it at each start: just after a loss of data, it can give a lease two holders.
func MigrateURL(ctx context.Context, url string, options backend.MigrateOptions) (backend.Migration, error) {
	s, err := Open(ctx, url)
	if err != nil {
		return backend.Migration{}, err
	}
	defer s.Close()
	return s.migrate(ctx, options)
}

func (s *Store) migrate(ctx context.Context, options backend.MigrateOptions) (m backend.Migration, err error) {
	for _, part := range []func(context.Context, backend.MigrateOptions) ([]string, error){s.recordFormat, s.declare} {
		steps, err := part(ctx, options)
		if err != nil {
			return m, s.wrapErr(err)
		}
		m.Steps = append(m.Steps, steps...)
	}
	return m, nil
}

// recordFormat writes the key of the format, unless it is up to date.
func (s *Store) recordFormat(ctx context.Context, options backend.MigrateOptions) (steps []string, err error) {
	key := s.keys.format()
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		answers, _, err := s.read(ctx, clientv3.OpGet(key))
		if err != nil {
			return nil, err
		}
		if steps, err = format.Steps(value(answers[0].Kvs)); len(steps) == 0 || options.DryRun {
			return steps, err
		}
		if done, err := s.writeIf(ctx, unchanged(key, modRevision(answers[0].Kvs)), clientv3.OpPut(key, string(format.Encode()))); done || err != nil {
			return steps, err
		}
	}
}

// declare declares that the namespace is new, unless that was done before.
func (s *Store) declare(ctx context.Context, options backend.MigrateOptions) (steps []string, err error) {
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		if err := s.readClock(ctx); err != nil {
			return nil, err
		}
		clock := s.tokens.state()
		if clock.revision != 0 && !clock.Undeclared {
			return steps, nil
		}
		steps = []string{"declare the namespace " + backend.StepDeclaresNew}
		data, _, err := s.tokens.adjust(clock, s.revision.Load())
		if err != nil || options.DryRun {
			return steps, err
		}
		data.Undeclared = false
		if _, err := s.writeIf(ctx, unchanged(s.keys.clock(), clock.revision), s.putClock(data), s.saveOffset(data.Offset)); err != nil {
			return nil, err
		}
	}
}

// writeIf executes operations if a condition holds, which they must make false.
func (s *Store) writeIf(ctx context.Context, condition clientv3.Cmp, writes ...clientv3.Op) (done bool, err error) {
	err = s.repeat(ctx, func() error {
		return s.once(ctx, func(ctx context.Context) error {
			resp, err := s.client.Txn(ctx).If(condition).Then(writes...).Commit()
			done = err == nil && resp.Succeeded
			return err
		})
	})
	return done, err
}
