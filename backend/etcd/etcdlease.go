package etcd

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// etcdLease is the etcd lease to which the key of a session is attached.
//
// Only the leader of the cluster hears of renewals. If it continues after a pause, it may revoke the etcd leases that it knows before it
// notices its successor, who then carries that out. So a renewal counts only in the raft term of its etcd lease, and after an election the
// session moves to a new one, which no earlier leader knows.
type etcdLease struct {
	id   clientv3.LeaseID
	ttl  time.Duration
	term uint64 // it was granted in this raft term or later
}

// grant returns a new etcd lease. term is that of an earlier answer.
func (s *Store) grant(ctx context.Context, ttl time.Duration, term uint64) (lease *etcdLease, err error) {
	err = s.repeat(ctx, func() error { // a lease whose answer was lost expires
		return s.once(ctx, func(ctx context.Context) error {
			granted, err := s.client.Grant(ctx, int64((ttl+time.Second-1)/time.Second))
			if err == nil {
				lease = &etcdLease{granted.ID, time.Duration(granted.TTL) * time.Second, term}
			}
			return err
		})
	})
	return lease, err
}

// replaceEtcdLease attaches the session's key to a new etcd lease, unless another call has replaced old. old is left to expire.
//
// After an error the key may have either lease. No renewal counts until a later call succeeds, whose write also stops the earlier one.
func (sess *session) replaceEtcdLease(ctx context.Context, old *etcdLease, term uint64) error {
	select {
	case sess.replacing <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-sess.replacing }()
	if sess.etcd.Load() != old {
		return nil
	}
	next, err := sess.store.grant(ctx, sess.lease, term)
	if err != nil {
		return err
	}
	sess.replaced.Store(true)
	err = sess.store.repeat(ctx, func() error { return sess.writeKey(ctx, clientv3.WithLease(next.id)) })
	if err == nil {
		sess.etcd.Store(next)
	}
	return err
}

// writeKey writes the session's key again, which stops all of the session's transactions that were not executed yet.
func (sess *session) writeKey(ctx context.Context, lease clientv3.OpOption) error {
	s := sess.store
	results, revision, err := s.transact(ctx, sess, func(clockData) []step {
		return []step{{then: []clientv3.Op{clientv3.OpPut(s.keys.session(sess.id), "", clientv3.WithIgnoreValue(), lease)}}}
	})
	if err != nil {
		return err
	}
	if !results[0].done {
		return errors.New("the cluster has refused to write the key of the session")
	}
	raise(&sess.fence, revision)
	return nil
}
