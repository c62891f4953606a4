package etcd

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
	"github.com/simba-go/simba/backend/internal/maxlease"
	"github.com/simba-go/simba/backend/internal/namelock"
)

// maxLease is the longest lease of a session. Clusters write down how much of longer etcd leases is left, and a renewal at the same time can be
// lost with the next change of the leader.
const maxLease = 5 * time.Minute

// session is a session that this store has opened.
type session struct {
	store     *Store
	id        string
	lease     time.Duration // how long the session lives at least without a renewal
	namespace int64         // clockData.Created when the session was opened

	etcd      atomic.Pointer[etcdLease]
	replacing chan struct{} // has a value while replaceEtcdLease runs
	replaced  atomic.Bool   // the key may have another etcd lease than at first

	fence    atomic.Int64  // the revision at which the session's key was written
	seen     atomic.Int64  // the highest revision of the store in an answer
	audited  atomic.Int64  // the revision at the last renewal; see audit
	term     atomic.Uint64 // the raft term at the last renewal
	restored atomic.Bool   // the cluster has older data than before

	changed chan struct{} // has a value after a nameState has changed
	busy    namelock.Set  // the names of running acquisitions and releases

	priority priority

	mu        sync.Mutex
	renewed   actor.Instant // when the last answered renewal was sent
	names     map[string]*nameState
	unsettled map[string]bool // the names that each renewal must read
	lost      int             // the number of requests without an answer
	version   uint64          // counts the changes of the leases that the session owns
}

// sessionData is the value of a session's key, as JSON.
type sessionData struct {
	Label string `json:"label"`
	Lease string `json:"lease"` // how long the session lives without a renewal
}

// Open implements [backend.Driver].
func (s *Store) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	if lease <= 0 {
		return backend.Grant{}, s.wrapErr(fmt.Errorf("invalid lease duration %v: want more than 0", lease))
	}
	if err := maxlease.Check(lease, s.maxLease); err != nil {
		return backend.Grant{}, s.wrapErr(err)
	}
	if err := s.checkFormat(ctx); err != nil {
		return backend.Grant{}, s.wrapErr(err)
	}
	sess, err := s.openSession(ctx, min(lease, maxLease), label)
	if err == nil && s.tokens.state().Undeclared {
		err = sess.joinUndeclared(ctx)
	}
	if err == nil {
		err = s.register(sess)
	}
	if err != nil {
		return backend.Grant{}, s.wrapWriteErr(ctx, err)
	}
	s.checkLoss(ctx, sess)
	s.life.Go(s.sweep)
	return backend.Grant{Session: sess.id, Remaining: sess.lease}, nil
}

func (s *Store) openSession(ctx context.Context, lease time.Duration, label string) (*session, error) {
	sess := &session{
		store: s, id: rand.Text(), changed: make(chan struct{}, 1), // R3: 128 random bits
		replacing: make(chan struct{}, 1), renewed: s.clock.Now(), names: make(map[string]*nameState), unsettled: make(map[string]bool), version: 1,
	}
	granted, err := s.grant(ctx, lease, s.term.Load())
	if err == nil {
		sess.etcd.Store(granted)
		sess.lease = min(lease, granted.ttl)
		// The cluster may have lost its data since the last read. If it loses them after this one, it loses the etcd lease too.
		err = s.readClock(ctx)
	}
	if err != nil {
		return nil, err
	}
	data, err := json.Marshal(sessionData{Label: label, Lease: sess.lease.String()})
	if err != nil {
		return nil, err
	}
	key := s.keys.session(sess.id)
	create := step{
		when:      []clientv3.Cmp{unchanged(key, 0)},
		then:      []clientv3.Op{clientv3.OpPut(key, string(data), clientv3.WithLease(granted.id))},
		otherwise: []clientv3.Op{clientv3.OpGet(key)},
	}
	return sess, s.repeat(ctx, func() error {
		results, revision, err := s.transact(ctx, nil, func(clock clockData) []step {
			sess.namespace = clock.Created
			return []step{create}
		})
		if errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return fmt.Errorf("%w: etcd has ended its lease of %v before it was open (%w)", backend.ErrExpired, granted.ttl, err)
		}
		if err != nil {
			return err
		}
		sess.seen.Store(revision)
		sess.audited.Store(revision)
		sess.fence.Store(revision)
		if !results[0].done { // an earlier attempt, whose answer was lost
			sess.fence.Store(modRevision(results[0].answers[0].GetResponseRange().Kvs))
		}
		return nil
	})
}

// forgetAfter is the number of leases after which the store forgets a session that was not renewed.
const forgetAfter = 10

// register adds a session to the store, and removes those that their clients have given up.
func (s *Store) register(sess *session) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.life.Ended() {
		return ErrClosed
	}
	now := s.clock.Now()
	for id, other := range s.sessions {
		if other.sinceRenewal(now) > forgetAfter*other.lease {
			delete(s.sessions, id)
		}
	}
	s.sessions[sess.id] = sess
	return nil
}

func (sess *session) sinceRenewal(now actor.Instant) time.Duration {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return now.Sub(sess.renewed)
}

// forget removes a session that has ended from the store.
func (sess *session) forget() {
	sess.store.mu.Lock()
	defer sess.store.mu.Unlock()
	delete(sess.store.sessions, sess.id)
}

// findSession returns a session that this store has opened, or ErrExpired. If another store has opened the session, this store cannot use it.
// Then findSession ends the session first, because ErrExpired promises that the session has no leases any more. With ErrRestored, it also returns
// the session.
func (s *Store) findSession(ctx context.Context, id string) (*session, error) {
	s.mu.Lock()
	sess := s.sessions[id]
	s.mu.Unlock()
	switch {
	case s.life.Ended():
		return nil, ErrClosed
	case sess != nil && !sess.restored.Load():
		return sess, nil
	case sess == nil && backend.CheckName(id) != nil:
		return nil, backend.ErrExpired // not the id of a session
	}
	if sess != nil {
		warnOfLoss(ctx, "the cluster has older data than before")
	}
	answers, _, err := s.read(ctx, clientv3.OpGet(s.keys.session(id)))
	switch {
	case err != nil:
		return nil, err
	case len(answers[0].Kvs) == 0:
		if sess != nil {
			sess.forget()
		}
		return nil, backend.ErrExpired
	case sess != nil:
		return sess, ErrRestored
	}
	if err := s.revoke(ctx, clientv3.LeaseID(answers[0].Kvs[0].Lease)); err != nil {
		return nil, err
	}
	if err := s.deleteAll(ctx, []string{s.keys.session(id)}); err != nil { // it may have got another etcd lease meanwhile
		return nil, err
	}
	return nil, backend.ErrExpired
}

// revoke ends a session: it deletes the keys that are attached to an etcd lease.
func (s *Store) revoke(ctx context.Context, id clientv3.LeaseID) error {
	err := s.repeat(ctx, func() error {
		return s.once(ctx, func(ctx context.Context) error {
			_, err := s.client.Revoke(ctx, id)
			return err
		})
	})
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return nil
	}
	return err
}

// observe checks that the data of the cluster are not older than before. seen is the highest revision before a request, and revision that of the
// answer.
func (sess *session) observe(seen, revision int64) error {
	if revision < seen {
		sess.restored.Store(true)
	}
	if sess.restored.Load() {
		return ErrRestored
	}
	raise(&sess.seen, revision)
	return nil
}

// raise records a revision, unless a later one is known: answers may arrive in any order.
func raise(known *atomic.Int64, revision int64) {
	for old := known.Load(); old < revision && !known.CompareAndSwap(old, revision); {
		old = known.Load()
	}
}

// run calls f until its requests are answered. f may change the keys of the names.
func (sess *session) run(ctx context.Context, names []string, f func() error) error {
	sess.begin(names)
	defer sess.end(names)
	return sess.store.repeat(ctx, func() error {
		err := sess.settle(ctx)
		if err == nil {
			err = f()
		}
		if err == nil && sess.restored.Load() {
			err = ErrRestored
		}
		if err != nil && !isExpired(err) {
			sess.markUnclear(names)
		}
		return err
	})
}

// settle finds out what has become of requests without an answer.
//
// All transactions that create an entry require that the session's key was not written since. So settle writes the key, which stops those that were not
// executed yet, and then reads the names.
func (sess *session) settle(ctx context.Context) error {
	unclear := sess.unclearNames()
	if len(unclear) == 0 {
		return nil
	}
	if err := sess.writeKey(ctx, clientv3.WithIgnoreLease()); err != nil {
		return err
	}
	if _, err := sess.readNames(ctx, slices.Collect(maps.Keys(unclear))); err != nil {
		return err
	}
	sess.markClear(unclear)
	return nil
}

// Renew implements [backend.Driver].
func (s *Store) Renew(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
	sess, err := s.findSession(ctx, session)
	if err != nil {
		return backend.Renewal{}, s.wrapErr(err)
	}
	defer sess.priority.beginRenewal(ctx)()
	renewal, err := sess.renew(ctx, known, full)
	return renewal, s.wrapErr(err)
}

func (sess *session) renew(ctx context.Context, known uint64, full bool) (backend.Renewal, error) {
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		sent, lease := sess.store.clock.Now(), sess.etcd.Load()
		term, err := sess.keepAlive(ctx, lease.id)
		if err == nil {
			err = sess.settle(ctx)
		}
		if err != nil {
			return backend.Renewal{}, err
		}
		header, complete, err := sess.checkInTime(ctx, sess.allNames(!full))
		if err == nil {
			err = sess.audit(ctx, header)
		}
		if err != nil {
			return backend.Renewal{}, err
		}
		// A member that was the leader before can renew etcd leases without effect. The read is answered only if a majority of the members is in
		// the same term, so there was no later leader when the lease was renewed.
		if header.RaftTerm == term && term == lease.term {
			sess.recordRenewal(sent)
			if !complete {
				return backend.Renewal{Remaining: sess.lease}, nil
			}
			return sess.listLeases(known, full), nil
		}
		if header.RaftTerm != lease.term {
			if err := sess.replaceEtcdLease(ctx, lease, header.RaftTerm); err != nil {
				return backend.Renewal{}, err
			}
		}
	}
}

// keepAlive renews the etcd lease. It returns the term of the member that has answered.
func (sess *session) keepAlive(ctx context.Context, id clientv3.LeaseID) (term uint64, err error) {
	s := sess.store
	var resp *pb.LeaseKeepAliveResponse
	err = s.repeat(ctx, func() error {
		return s.once(ctx, func(ctx context.Context) error {
			// KeepAliveOnce of the library repeats the request without a pause.
			ctx, cancel := context.WithCancel(ctx)
			defer cancel() // ends the stream
			stream, err := pb.NewLeaseClient(s.client.ActiveConnection()).LeaseKeepAlive(ctx)
			if err != nil {
				return err
			}
			if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(id)}); err != nil && !errors.Is(err, io.EOF) { // Recv has the cause of EOF
				return err
			}
			resp, err = stream.Recv()
			return err
		})
	})
	if err != nil {
		return 0, clientv3.ContextError(ctx, err)
	}
	if resp.TTL <= 0 { // the lease has ended, and its keys are deleted
		if _, err := sess.readNames(ctx, nil); err != nil {
			return 0, err
		}
		return 0, errors.New("the etcd lease of the session has ended, but its key exists")
	}
	return resp.Header.RaftTerm, nil
}

func (sess *session) recordRenewal(sent actor.Instant) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.renewed = sent
}

// listLeases returns the answer to a renewal that has read its names.
func (sess *session) listLeases(known uint64, full bool) backend.Renewal {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	renewal := backend.Renewal{Remaining: sess.lease, Revision: sess.version}
	if !full && known == sess.version {
		return renewal
	}
	renewal.Complete = true
	for name, state := range sess.names {
		if own := state.owned(); own.key != "" {
			renewal.Leases = append(renewal.Leases, backend.Lease{Name: name, Token: own.token})
		}
	}
	return renewal
}

// CloseSession implements [backend.Driver].
func (s *Store) CloseSession(ctx context.Context, session string) error {
	sess, err := s.findSession(ctx, session)
	if err == nil || errors.Is(err, ErrRestored) {
		err = sess.close(ctx)
	}
	if isExpired(err) {
		return nil
	}
	return s.wrapErr(err)
}

// close ends the session and deletes its entries, so that its leases pass to the next sessions in their queues. If there are many entries, it deletes them
// in the background; until then, the first session that asks for a name deletes them.
func (sess *session) close(ctx context.Context) error {
	if err := sess.store.revoke(ctx, sess.etcd.Load().id); err != nil {
		return err
	}
	if sess.replaced.Load() { // the outcome of a replacement may be unknown
		if err := sess.store.deleteAll(ctx, []string{sess.store.keys.session(sess.id)}); err != nil {
			return err
		}
	}
	sess.forget()
	names := sess.allNames(false)
	if len(names) <= maxReads {
		return sess.removeAll(ctx, names)
	}
	sess.store.life.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
		defer cancel()
		sess.removeAll(ctx, names) // the rest is left to later sessions
	})
	return nil
}

// removeAll deletes all entries of the session, which has ended, for these names.
func (sess *session) removeAll(ctx context.Context, names []string) error {
	keys := make([]string, len(names))
	for i, name := range names {
		keys[i] = sess.store.keys.own(name, sess.id)
	}
	return sess.store.deleteAll(ctx, keys, clientv3.WithPrefix())
}
