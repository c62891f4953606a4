package etcd

import (
	"context"
	"encoding/json"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/backend"
)

// withheldTime returns for how long the session still gets no lease. It is above zero if the offset of tokens was created a short time ago, by a client:
// owners of leases from before may still rely on them, for one lease duration. The first session that has waited declares the namespace new.
func (sess *session) withheldTime() time.Duration {
	clock := sess.store.tokens.state()
	wait := min(max(sess.lease, sess.store.maxLease), maxLease)
	if !sess.belongsTo(clock) {
		return wait // not known until the key is read again
	}
	if !clock.Undeclared {
		return 0
	}
	return max(0, wait-sess.store.clock.Now().Sub(clock.since))
}

// belongsTo reports whether the session was opened with this key of the offset.
func (sess *session) belongsTo(clock clockState) bool {
	return clock.revision != 0 && clock.Created == sess.namespace
}

// timerData is the value of the timer's key, as JSON. The timer is an etcd lease of maxLease that
// is never renewed. It tells a process for how long the namespace has withheld leases before the
// process started. A change of the leader restarts it, which is safe.
type timerData struct {
	Created int64            `json:"created"` // as in clockData
	Lease   clientv3.LeaseID `json:"lease"`
}

// joinUndeclared finds out for how long an undeclared namespace has withheld leases.
func (sess *session) joinUndeclared(ctx context.Context) error {
	s := sess.store
	elapsed, err := s.readOrStartTimer(ctx, sess, sess.namespace)
	if err == nil {
		s.tokens.backdate(sess.namespace, s.clock.Now().Add(-elapsed))
	}
	return err
}

// readOrStartTimer returns for how long the timer of the undeclared namespace with this time of
// creation has run at least. If there is none, it records the format and starts the timer. sess may
// be nil.
func (s *Store) readOrStartTimer(ctx context.Context, sess *session, created int64) (elapsed time.Duration, err error) {
	answers, _, err := s.read(ctx, clientv3.OpGet(s.keys.timer()))
	if err != nil {
		return 0, err
	}
	var timer timerData
	if decode(answers[0].Kvs, &timer) != nil || timer.Created != created {
		if _, err := s.recordFormat(ctx, backend.MigrateOptions{}); err != nil {
			return 0, err
		}
		return 0, s.repeat(ctx, func() error { return s.startTimer(ctx, sess, created, modRevision(answers[0].Kvs)) })
	}
	err = s.repeat(ctx, func() error {
		return s.once(ctx, func(ctx context.Context) error {
			left, err := s.client.TimeToLive(ctx, timer.Lease)
			if err == nil { // TTL is rounded down, and -1 after the lease has expired
				elapsed = maxLease - time.Duration(min(max(left.TTL+1, 0), timerSeconds))*time.Second
			}
			return err
		})
	})
	return elapsed, err
}

const timerSeconds = int64(maxLease / time.Second)

// startTimer starts the timer, unless its key was written after the given revision.
func (s *Store) startTimer(ctx context.Context, sess *session, created, revision int64) error {
	var granted *clientv3.LeaseGrantResponse
	err := s.once(ctx, func(ctx context.Context) (err error) {
		granted, err = s.client.Grant(ctx, timerSeconds)
		return err
	})
	if err != nil {
		return err
	}
	data, err := json.Marshal(timerData{Created: created, Lease: granted.ID})
	if err != nil {
		return err
	}
	key := s.keys.timer()
	_, _, err = s.transact(ctx, sess, func(clockData) []step {
		return []step{{when: []clientv3.Cmp{unchanged(key, revision)}, then: []clientv3.Op{clientv3.OpPut(key, string(data))}}}
	})
	return err
}
