package etcd

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
	"github.com/simba-go/simba/backend/internal/dataformat"
	"github.com/simba-go/simba/backend/internal/withholding"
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

// Migrate records the format of the data, and waits while an empty namespace withholds leases; see
// [backend.MigrateOptions]. It is safe at any time, even beside running clients and other migrations.
func (s *Store) Migrate(ctx context.Context) error {
	_, err := s.migrate(ctx, backend.MigrateOptions{})
	return err
}

// MigrateNew is like [Store.Migrate], but declares that no client has ever used the namespace, so that
// it grants leases immediately. See [backend.MigrateOptions.New] for when that is safe.
func (s *Store) MigrateNew(ctx context.Context) error {
	_, err := s.migrate(ctx, backend.MigrateOptions{New: true})
	return err
}

// MigrateURL does the work of [Store.Migrate] for the namespace of a URL, and lists the steps.
func MigrateURL(ctx context.Context, url string, options backend.MigrateOptions) (backend.Migration, error) {
	s, err := Open(ctx, url)
	if err != nil {
		return backend.Migration{}, err
	}
	defer s.Close()
	return s.migrate(ctx, options)
}

func (s *Store) migrate(ctx context.Context, options backend.MigrateOptions) (m backend.Migration, err error) {
	if m.Steps, err = s.recordFormat(ctx, options); err != nil {
		return backend.Migration{}, s.wrapErr(err)
	}
	if !options.New {
		return m, s.wrapErr(withholding.Await(ctx, options, s.withheldByDefault))
	}
	steps, err := s.declare(ctx, options)
	m.Steps = append(m.Steps, steps...)
	return m, s.wrapErr(err)
}

// withheldByDefault returns for how long the namespace withholds leases from a new client with the
// default lease. In an empty namespace, that time begins now.
func (s *Store) withheldByDefault(ctx context.Context) (time.Duration, error) {
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		if err := s.readClock(ctx); err != nil {
			return 0, err
		}
		switch clock := s.tokens.state(); {
		case clock.revision == 0:
			data, _, err := s.tokens.adjust(clock, s.revision.Load())
			if err == nil {
				err = s.replaceClock(ctx, clock, data)
			}
			if err != nil {
				return 0, err
			}
		case clock.Undeclared:
			elapsed, err := s.readOrStartTimer(ctx, nil, clock.Created)
			return min(withholding.Duration(s.maxLease), maxLease) - elapsed, err
		default:
			return 0, nil
		}
	}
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
		if err := s.replaceClock(ctx, clock, data); err != nil {
			return nil, err
		}
	}
}

// replaceClock writes the key of the offset, unless it has changed since it was read.
func (s *Store) replaceClock(ctx context.Context, old clockState, data clockData) error {
	_, err := s.writeIf(ctx, unchanged(s.keys.clock(), old.revision), s.putClock(data), s.saveOffset(data.Offset))
	return err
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
