package zookeeper

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/maxlease"
	"github.com/simba-go/simba/backend/internal/namelock"
)

// session is a session that this store has opened.
type session struct {
	store      *Store
	id         string
	client     *client
	info       sessionData   // content of its node
	lease      time.Duration // how long the session lives without a renewal
	namespace  int64         // see namespaceInfo.created
	tokenBase  uint64        // see namespaceInfo.tokenBase
	grantsFrom atomic.Int64  // an actor.Instant; no lease is granted before it. 0 if the namespace was declared new
	renewing   chan struct{} // has a value while renew runs
	busy       namelock.Set  // the names of running acquisitions, releases and writes of notes

	notesConn atomic.Pointer[conn] // see catchUp

	mu          sync.Mutex
	ended       bool          // calls return ErrExpired from now on
	expiresAt   actor.Instant // when the store ends the session, unless it is renewed
	expiryTimer *time.Timer   // calls the method expire at expiresAt
	bound       expiryBound
	leases      map[string]*leaseState // the names that the session owns, may own or waits for
	left        map[string]bool        // names of which it has had entries; see forgetName
	revision    uint64
	lastList    leaseList        // the last list in an answer to a renewal
	markedConn  *conn            // the connection for which takeUncertain has marked names
	peers       map[string]*peer // other sessions, by id
	peersConn   *conn            // the connection with the watches of peers
}

// leaseList has the leases of a session at a revision, as read over conn.
type leaseList struct {
	conn     *conn
	revision uint64
	tokens   map[string]uint64
}

// sessionData is the content of a session's node, as JSON, for operators and other stores.
type sessionData struct {
	Label string `json:"label"`
	Lease string `json:"lease"` // how long the session lives without a renewal
}

// duration returns Lease, limited to what a server can grant; 0 if it is invalid.
func (d *sessionData) duration() time.Duration {
	lease, _ := time.ParseDuration(d.Lease)
	return min(max(lease, 0), maxTimeout)
}

// Open implements [backend.Driver].
func (s *Store) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	if lease <= 0 {
		return backend.Grant{}, s.wrapErr(fmt.Errorf("invalid lease duration %v: want more than 0", lease))
	}
	if err := maxlease.Check(lease, s.maxLease); err != nil {
		return backend.Grant{}, s.wrapErr(err)
	}
	var open *session
	var granted time.Duration
	err := s.withRoom(ctx, func() (err error) {
		open, granted, err = s.openSession(ctx, lease, label)
		return err
	})
	if err != nil {
		return backend.Grant{}, s.wrapErr(err)
	}
	s.lifetime.Go(s.sweep)
	return backend.Grant{Session: open.id, Remaining: granted}, nil
}

func (s *Store) openSession(ctx context.Context, lease time.Duration, label string) (*session, time.Duration, error) {
	// R3: 128 random bits. ZooKeeper's own session ids can repeat after a restart of the machine.
	open := &session{
		store: s, id: rand.Text(), renewing: make(chan struct{}, 1), revision: 1, leases: make(map[string]*leaseState),
	}
	cl, err := s.newClient(lease, false, open.event)
	if err != nil {
		return nil, 0, err
	}
	open.client = cl
	granted, err := open.start(ctx, lease, label)
	if err == nil {
		err = s.register(open)
	}
	if err != nil {
		if isExpired(err) {
			err = fmt.Errorf("%w: the session has expired before it was used", ErrConnection)
		}
		open.forget()
		s.closeInBackground(cl)
		return nil, 0, err
	}
	return open, granted, nil
}

// start creates the session's node, and returns how long the session lives at least.
func (sess *session) start(ctx context.Context, lease time.Duration, label string) (time.Duration, error) {
	conn, err := sess.client.waitConn(ctx)
	if err != nil {
		return 0, err
	}
	sess.lease = min(lease, conn.timeout)
	sess.info = sessionData{Label: label, Lease: sess.lease.String()}
	if err := sess.store.loadReaders(ctx, sess.client); err != nil {
		return 0, err
	}
	sent, before := sess.store.clock.Now(), sess.store.loss.latest()
	node, err := sess.createNode(ctx)
	if errors.Is(err, zk.ErrNoNode) { // the namespace was deleted
		if err = sess.store.createNamespace(ctx, sess.client); err == nil {
			sent = sess.store.clock.Now()
			node, err = sess.createNode(ctx)
		}
	}
	if err != nil {
		return 0, fmt.Errorf("creating the session's node: %w", err)
	}
	// The namespace is read after the node was created: if it is deleted and created again later, the session ends too.
	info, err := sess.store.readNamespace(ctx, sess.client)
	if err != nil {
		return 0, err
	}
	// After a write, so that the server is up to date.
	if err := sess.store.checkFormat(ctx, sess.client); err != nil {
		return 0, err
	}
	answered := sess.store.clock.Now()
	sess.namespace, sess.tokenBase = info.created, info.tokenBase()
	sess.store.loss.record(ctx, before, history{info.created, node.Czxid})
	if !info.declared {
		warnOfLoss(ctx, "the namespace was lost, unless it is new")
		sess.grantsFrom.Store(int64(answered.Add(info.withheldTime(node.Ctime, conn.timeout, sess.store.maxLease))))
	}
	return sess.recordWrite(conn, answeredRequest{sent, answered})
}

// createNode creates the session's node and returns its metadata.
func (sess *session) createNode(ctx context.Context) (*zk.Stat, error) {
	data, err := json.Marshal(sess.info)
	if err != nil {
		return nil, err
	}
	node := sess.store.tree.session(sess.id)
	operations := []any{
		&zk.CreateRequest{Path: node, Acl: sess.store.nodeACL(), Flags: zk.FlagEphemeral},
		// Only this answer has a time. The write also tells the session from one of format 1, which
		// refuseFormat1 refuses.
		&zk.SetDataRequest{Path: node, Data: data, Version: -1},
	}
	return do(ctx, sess.client, func(c *zk.Conn) (*zk.Stat, error) {
		answers, _, err := transact(c, operations)
		if err != nil {
			return nil, err
		}
		return answers[1].Stat, nil
	})
}

// recordWrite records an answered write over conn, and returns how long the session lives at least.
func (sess *session) recordWrite(conn *conn, write answeredRequest) (time.Duration, error) {
	if !sess.client.isCurrent(conn) {
		return 0, fmt.Errorf("%w: it was lost during the call, so the remaining time is unknown", ErrConnection)
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if sess.ended {
		return 0, backend.ErrExpired
	}
	sess.expiresAt = write.sent.Add(sess.lease)
	sess.resetTimer(write.answered)
	remaining := min(sess.bound.grant(conn, write), sess.lease)
	if remaining <= 0 {
		return 0, errors.New("the session is alive, but had no contact for so long that the servers may end it soon")
	}
	return remaining, nil
}

// resetTimer sets expiryTimer to expiresAt.
func (sess *session) resetTimer(now actor.Instant) {
	d := sess.expiresAt.Sub(now)
	if sess.expiryTimer == nil {
		sess.expiryTimer = time.AfterFunc(d, sess.expire)
		return
	}
	sess.expiryTimer.Reset(d)
}

// register adds the session to the store.
func (s *Store) register(sess *session) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lifetime.Ended() {
		return ErrClosed
	}
	s.sessions[sess.id] = sess
	return nil
}

// closeInBackground closes a client. It waits for the end only if the store is closed.
func (s *Store) closeInBackground(cl *client) {
	if !s.lifetime.Go(func(context.Context) { cl.close(ErrClosed) }) {
		cl.close(ErrClosed)
	}
}

// findSession returns a session that this store has opened, or ErrExpired. If another store has opened the session, this store cannot
// use it. Then findSession ends the session first, because ErrExpired promises that the session has no leases any more.
func (s *Store) findSession(ctx context.Context, id string) (*session, error) {
	s.mu.Lock()
	sess, closed := s.sessions[id], s.lifetime.Ended()
	s.mu.Unlock()
	switch {
	case closed:
		return nil, ErrClosed
	case sess == nil:
		if err := s.removeForeignSession(ctx, id); err != nil {
			return nil, err
		}
		return nil, backend.ErrExpired
	}
	if reason := sess.client.endReason(); reason != nil {
		sess.abandon(reason)
		return nil, reason
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if sess.ended {
		return nil, backend.ErrExpired
	}
	return sess, nil
}

// removeForeignSession ends a session that another store has opened.
func (s *Store) removeForeignSession(ctx context.Context, id string) error {
	if backend.CheckName(id) != nil {
		return nil // not the id of a session
	}
	r, err := s.reader(ctx)
	if err != nil {
		return err
	}
	err = syncServer(ctx, r.client, s.tree.root)
	if errors.Is(err, zk.ErrNoNode) {
		return nil // without the namespace, there are no sessions
	}
	if err != nil {
		return err
	}
	node := s.tree.session(id)
	found, err := exists(ctx, r.client, node)
	if err != nil || found == nil {
		return err
	}
	return deleteNode(ctx, r.client, node)
}

// deleteNode deletes a node, if it exists.
func deleteNode(ctx context.Context, cl *client, node string) error {
	_, err := do(ctx, cl, func(c *zk.Conn) (struct{}, error) { return struct{}{}, c.Delete(node, -1) })
	if errors.Is(err, zk.ErrNoNode) {
		return nil
	}
	return err
}

// Renew implements [backend.Driver].
func (s *Store) Renew(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
	sess, err := s.findSession(ctx, session)
	if err != nil {
		return backend.Renewal{}, s.wrapErr(err)
	}
	renewal, err := sess.renew(ctx, known, full)
	return renewal, s.wrapErr(err)
}

// slowRenewalDivisor sets the limit for slow renewals: the session timeout divided by it. If a renewal reaches the deadline of its call
// after more than this time, the session moves to another server, because its server may have lost its leader, or hang.
const slowRenewalDivisor = 16

func (sess *session) renew(ctx context.Context, known uint64, full bool) (backend.Renewal, error) {
	select { // one renewal at a time, so that each revision has one list
	case sess.renewing <- struct{}{}:
	case <-ctx.Done():
		return backend.Renewal{}, fmt.Errorf("not done: %w", context.Cause(ctx))
	}
	defer func() { <-sess.renewing }()
	conn, err := sess.client.waitConn(ctx)
	if err != nil {
		return backend.Renewal{}, err
	}
	if !full && sess.leasesUnchanged(conn, known) {
		remaining, _, err := sess.renewOnce(ctx, conn, nil)
		if err != nil {
			return backend.Renewal{}, err
		}
		if sess.leasesUnchanged(conn, known) {
			return backend.Renewal{Remaining: remaining, Revision: known}, nil
		}
	}
	return sess.renewWithList(ctx, conn)
}

// renewWithList renews the session, and lists the leases that it owns at the servers.
func (sess *session) renewWithList(ctx context.Context, conn *conn) (backend.Renewal, error) {
	owned := slices.Collect(maps.Keys(sess.snapshotLeases().tokens))
	var checked []string // names that the transaction of the renewal checks
	if len(owned) <= maxTogether {
		checked = owned
	}
	remaining, missing, err := sess.renewOnce(ctx, conn, checked)
	if missing { // renew without the check; verifyLeases finds the missing lease
		checked = nil
		remaining, _, err = sess.renewOnce(ctx, conn, nil)
	}
	if err != nil {
		return backend.Renewal{}, err
	}
	if len(checked) == len(owned) {
		owned = nil
	}
	listCtx, cancel := halfOf(ctx)
	defer cancel()
	renewal, err := sess.list(listCtx, conn, owned)
	if err != nil { // the session ignores the events of these names until it has read them, so its client must ask
		sess.store.publish(sess.snapshotLeases().uncertain)
	}
	if err != nil && listCtx.Err() != nil && ctx.Err() == nil {
		return backend.Renewal{Remaining: remaining}, nil // the next renewal continues with the names that are still uncertain
	}
	if err != nil {
		return backend.Renewal{}, err
	}
	renewal.Remaining = remaining
	return renewal, nil
}

// halfOf returns a context with half of the time that ctx has left.
func halfOf(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, time.Until(deadline)/2)
	}
	return context.WithCancel(ctx)
}

// list lists the leases that the session owns at the servers, after a renewal over conn. unchecked are names of which the renewal has not checked
// that the session owns them.
func (sess *session) list(ctx context.Context, conn *conn, unchecked []string) (backend.Renewal, error) {
	if err := sess.verifyLeases(ctx, unchecked); err != nil {
		return backend.Renewal{}, err
	}
	// The servers have executed all attempts of earlier connections, and have sent the events of all earlier changes.
	read := make(map[string]uint64)
	for names := range slices.Chunk(sess.takeUncertain(conn), maxTogether) {
		tokens, err := sess.settle(ctx, names)
		if err != nil {
			return backend.Renewal{}, err
		}
		maps.Copy(read, tokens)
	}
	snapshot := sess.snapshotLeases()
	tokens := snapshot.tokens
	for _, name := range snapshot.uncertain {
		if read[name] != 0 {
			tokens[name] = read[name]
		}
	}
	renewal := backend.Renewal{
		Revision: sess.nextRevision(conn, snapshot, tokens), Complete: true, Leases: make([]backend.Lease, 0, len(tokens)),
	}
	for name, token := range tokens {
		renewal.Leases = append(renewal.Leases, backend.Lease{Name: name, Token: token})
	}
	return renewal, nil
}

// renewOnce renews the session by a write over conn. The same transaction checks that the session owns the names. If it does not
// own one of them, missing is true, and the session was not renewed.
func (sess *session) renewOnce(ctx context.Context, conn *conn, names []string) (remaining time.Duration, missing bool, err error) {
	sent := sess.store.clock.Now()
	// It must be a transaction, because a server can answer reads with old data.
	operations := append([]any{sess.store.aliveOp(sess.id)}, sess.ownerChecks(names)...)
	at, err := do(ctx, sess.client, func(c *zk.Conn) (int, error) {
		_, at, err := transact(c, operations)
		return at, err
	})
	if waited := sess.store.clock.Now().Sub(sent); errors.Is(ctx.Err(), context.DeadlineExceeded) && waited > conn.timeout/slowRenewalDivisor {
		sess.store.delays.silent(conn.address, waited)
		conn.Close() // the library connects to another server
	}
	if errors.Is(err, zk.ErrNoNode) {
		if at > 0 {
			return 0, true, nil
		}
		err = backend.ErrExpired // an operator has deleted the session's node
	}
	if isExpired(err) {
		sess.abandon(err)
	}
	if err != nil {
		return 0, false, err
	}
	remaining, err = sess.recordWrite(conn, answeredRequest{sent, sess.store.clock.Now()})
	return remaining, false, err
}

// aliveOp returns an operation that fails if the session has ended.
func (s *Store) aliveOp(id string) *zk.CheckVersionRequest {
	return &zk.CheckVersionRequest{Path: s.tree.session(id), Version: -1}
}

// CloseSession implements [backend.Driver].
func (s *Store) CloseSession(ctx context.Context, session string) error {
	sess, err := s.findSession(ctx, session)
	if err == nil {
		if err = sess.closeSession(ctx); isExpired(err) {
			sess.abandon(err)
		}
	}
	if isExpired(err) {
		return nil
	}
	return s.wrapErr(err)
}

// closeSession deletes the session's node, which ends the session, and its entries. So its leases pass to the next sessions in their queues. If
// there are many entries, it deletes them in the background; until then, the first session that asks makes a lease pass on.
func (sess *session) closeSession(ctx context.Context) error {
	names := sess.enteredNames()
	own := func(_ string, e entry) bool { return e.session == sess.id }
	var leftovers []string
	deleted := false
	var err error
	if len(names) > maxTogether {
		leftovers = names
	} else if deleted, err = sess.deleteWithEntries(ctx, names); err == nil && !deleted {
		err = sess.view().removeEntries(ctx, names, own)
	}
	if err == nil && !deleted {
		err = deleteNode(ctx, sess.client, sess.store.tree.session(sess.id))
	}
	if err != nil {
		return err
	}
	sess.forget()
	if !sess.store.lifetime.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
		defer cancel()
		sess.view().removeEntries(ctx, leftovers, own)
		sess.client.close(backend.ErrExpired)
	}) {
		sess.client.close(backend.ErrExpired)
	}
	return nil
}

// deleteWithEntries deletes the session's node and its entries in one transaction. deleted is false if the queues of the names have changed,
// or if the transaction would be too large.
func (sess *session) deleteWithEntries(ctx context.Context, names []string) (deleted bool, err error) {
	states := sess.copyStates(names)
	if !knowsQueues(states) {
		return false, nil
	}
	operations := append(sess.removeOps(names, states), &zk.DeleteRequest{Path: sess.store.tree.session(sess.id), Version: -1})
	if len(operations) > maxOperations {
		return false, nil
	}
	return do(ctx, sess.client, func(c *zk.Conn) (bool, error) {
		_, _, err := transact(c, operations)
		if changed(err) {
			return false, nil
		}
		return err == nil, err
	})
}

// enteredNames returns the names of which the session is known to have an entry.
func (sess *session) enteredNames() (names []string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	for name, state := range sess.leases {
		if state.entry != "" {
			names = append(names, name)
		}
	}
	return names
}

// forget marks the session as ended, and removes it from the store.
func (sess *session) forget() {
	sess.mu.Lock()
	sess.ended = true
	if sess.expiryTimer != nil {
		sess.expiryTimer.Stop()
	}
	sess.mu.Unlock()
	sess.store.mu.Lock()
	delete(sess.store.sessions, sess.id)
	sess.store.mu.Unlock()
}

// abandon closes the client of a session that has ended at the servers, or that is left to expire there.
func (sess *session) abandon(reason error) {
	sess.client.end(reason)
	sess.forget()
	sess.store.closeInBackground(sess.client)
}

// expire ends the session if it was not renewed in time. The library would keep it alive for as long as this process runs.
func (sess *session) expire() {
	if !sess.endIfExpired() {
		return
	}
	sess.store.lifetime.Go(func(ctx context.Context) {
		// If this fails, the servers let the session expire.
		ctx, cancel := context.WithTimeout(ctx, sess.lease)
		defer cancel()
		if deleteNode(ctx, sess.client, sess.store.tree.session(sess.id)) == nil {
			sess.forget()
			sess.client.close(backend.ErrExpired)
			return
		}
		sess.abandon(backend.ErrExpired)
	})
}

// endIfExpired marks the session as ended if it was not renewed in time, and reports whether it did. A renewal whose answer
// arrives later returns ErrExpired.
func (sess *session) endIfExpired() bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if sess.ended {
		return false
	}
	if now := sess.store.clock.Now(); now < sess.expiresAt {
		sess.resetTimer(now)
		return false
	}
	sess.ended = true
	return true
}
