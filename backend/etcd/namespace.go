package etcd

import (
	"context"
	"time"
)

// withheldTime returns for how long the session still gets no lease. It is above zero if the offset of tokens was created a short time ago, by a client:
// owners of leases from before may still rely on them, for one lease duration. The first session that has waited declares the namespace new.
func (sess *session) withheldTime() time.Duration {
	clock := sess.store.tokens.state()
	if !sess.belongsTo(clock) {
		return sess.lease // not known until the key is read again
	}
	if !clock.Undeclared {
		return 0
	}
	return max(0, sess.lease-sess.store.clock.Now().Sub(clock.since))
}

// belongsTo reports whether the session was opened with this key of the offset.
func (sess *session) belongsTo(clock clockState) bool {
	return clock.revision != 0 && clock.Created == sess.namespace
}

// Migrate declares that the namespace is new, so that it grants leases at once. Without it, a namespace that a client has created grants no lease for
// one lease duration, because the cluster may have lost its data, or may have replaced another one. Migrate is safe if no process has used the
// namespace in that time.
func (s *Store) Migrate(ctx context.Context) error {
	for {
		declared, err := s.declare(ctx)
		if declared || err != nil {
			return s.wrapErr(err)
		}
	}
}

// declare declares that the namespace is new. It returns true if that was done before.
func (s *Store) declare(ctx context.Context) (declared bool, err error) {
	if err := s.readClock(ctx); err != nil {
		return false, err
	}
	clock := s.tokens.state()
	if clock.revision != 0 && !clock.Undeclared {
		return true, nil
	}
	data, _, err := s.tokens.adjust(clock, s.revision.Load())
	if err != nil {
		return false, err
	}
	data.Undeclared = false
	return false, s.repeat(ctx, func() error { // the next call reads the result
		return s.once(ctx, func(ctx context.Context) error {
			_, err := s.client.Txn(ctx).If(unchanged(s.keys.clock(), clock.revision)).Then(s.putClock(data)).Commit()
			return err
		})
	})
}
