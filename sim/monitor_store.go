package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/term"
)

// storeRecord is the monitor's own copy of what the store has granted. The monitor compares
// the store's answers with it.
type storeRecord struct {
	sessions    map[string]*storeSession
	leases      map[string]storeLease
	queues      map[string][]string    // the sessions that wait for each name, in the order in which they came
	notes       map[string]storeNote   // the last one that the store has confirmed for each name
	hadLifetime map[string]bool        // by name; see Monitor.HadLifetime
	plainNext   map[string]int64       // by the name of a record; see Monitor.onNoteKept
	removed     map[backend.Lease]bool // leases that an operator has deleted, or that are gone or back with older data
}

type storeSession struct {
	expires actor.Instant // by the store's clock
	ended   bool          // closed, or expired before the clock was set back
	lost    bool          // the store has lost it
	stale   bool          // the store has forgotten its last renewals, so it may expire before its deadline
	early   bool          // the store's clock was set ahead since the last renewal, so it may expire before its deadline
}

// storeLease is the last grant of a name.
type storeLease struct {
	session string // empty after a release
	token   uint64
}

func newStoreRecord() storeRecord {
	return storeRecord{
		notes: make(map[string]storeNote), hadLifetime: make(map[string]bool), plainNext: make(map[string]int64),
		sessions: make(map[string]*storeSession), leases: make(map[string]storeLease),
		queues: make(map[string][]string), removed: make(map[backend.Lease]bool),
	}
}

// isLost reports whether the store has lost a session or its last renewals, so that it may give the leases of the session to others
// before its deadline.
func (s *storeRecord) isLost(id string) bool {
	session := s.sessions[id]
	return session != nil && (session.lost || session.stale)
}

// expiresEarly reports whether a session may expire before its deadline, because the store's clock was set ahead.
func (s *storeRecord) expiresEarly(id string) bool {
	session := s.sessions[id]
	return session != nil && session.early
}

// isAlive reports whether a session has neither ended nor expired, according to the record.
func (s *storeRecord) isAlive(now actor.Instant, id string) bool {
	session := s.sessions[id]
	return session != nil && !session.ended && !session.lost && now.Before(session.expires)
}

// onStoreRequest handles a request that the store is about to handle.
func (m *Monitor) onStoreRequest(msg actor.Message) {
	r, ok := msg.(*backend.ReleaseRequest)
	if !ok {
		return
	}
	for _, l := range r.Leases {
		if id, token := m.cluster.StoreData().Recorded(l.Name); id != "" && (id != r.Session || token != l.Token) {
			m.Occurred[LateRelease]++
		}
	}
}

// onStoreAnswer handles an answer of the store, before a fault can drop it.
func (m *Monitor) onStoreAnswer(answer actor.Message) {
	m.onNotesAnswer(answer)
	switch a := answer.(type) {
	case *backend.OpenAnswer:
		if a.Err == nil {
			m.onOpen(a.Grant)
		}
	case *backend.RenewAnswer:
		if r, ok := m.message.(*backend.RenewRequest); ok && a.Err == nil {
			m.onRenew(r.Session, a.Renewal)
			m.checkList(r, a.Renewal)
		}
	case *backend.AcquireAnswer:
		if r, ok := m.message.(*backend.AcquireRequest); ok && a.Err == nil {
			m.onHandovers()
			m.checkOutcomes(r, a.Outcomes)
			m.onAcquire(r.Session, a.Outcomes)
			m.onQueued(r.Session, a.Outcomes)
		}
	case *backend.ReleaseAnswer:
		if r, ok := m.message.(*backend.ReleaseRequest); ok && a.Err == nil {
			m.onRelease(r)
		}
	case *backend.CloseAnswer:
		if r, ok := m.message.(*backend.CloseRequest); ok && a.Err == nil && m.store.sessions[r.Session] != nil {
			m.onClose(r.Session)
		}
	}
}

// onOpen checks that the id of a new session was never used before.
func (m *Monitor) onOpen(g backend.Grant) {
	if m.store.sessions[g.Session] != nil {
		m.violate(uniqueSessions, "the store opens session %s a second time", short(g.Session))
	}
	m.store.sessions[g.Session] = &storeSession{expires: m.cluster.Store.Now().Add(g.Remaining)}
}

// onRenew checks that the session has not expired.
func (m *Monitor) onRenew(id string, r backend.Renewal) {
	now := m.cluster.Store.Now()
	if !m.store.isAlive(now, id) {
		m.violate(expiredIsFinal, "the store renews session %s after its end", short(id))
		return
	}
	*m.store.sessions[id] = storeSession{expires: now.Add(r.Remaining)}
}

// onAcquire checks that the session has not expired, that tokens increase, and that the
// store does not grant a name that another live session holds.
func (m *Monitor) onAcquire(id string, outcomes []backend.Outcome) {
	now := m.cluster.Store.Now()
	if !m.store.isAlive(now, id) {
		m.violate(expiredIsFinal, "the store lets session %s acquire after its end", short(id))
	}
	for _, o := range outcomes {
		last := m.store.leases[o.Name]
		switch {
		case !o.Won:
			continue
		case o.Token == last.token && id == last.session:
			continue // the session has asked again
		case o.Token <= last.token:
			m.violate(TokensIncrease, "the store grants %q with token %d after token %d, want a larger one", o.Name, o.Token, last.token)
		case m.store.isAlive(now, last.session):
			m.violate(OneValidTerm, "the store grants %q with token %d to session %s, but session %s still holds it with token %d", o.Name, o.Token, short(id), short(last.session), last.token)
		}
		m.store.leases[o.Name] = storeLease{id, o.Token}
	}
}

// onClose checks that the leases of a session pass to the sessions that wait for them.
func (m *Monitor) onClose(id string) {
	var names []string
	for name, queue := range m.store.queues { //deterministic:ignore the names are sorted below
		if len(queue) > 0 && m.store.leases[name].session == id && m.store.isAlive(m.cluster.Store.Now(), id) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	m.store.sessions[id].ended = true
	m.onHandovers()
	for _, name := range names {
		m.checkPassedOn(name)
	}
}

// onRelease checks that a release frees only leases of its own session with its own tokens.
func (m *Monitor) onRelease(r *backend.ReleaseRequest) {
	for _, l := range r.Leases {
		if last := m.store.leases[l.Name]; last.session == r.Session && last.token == l.Token {
			m.store.leases[l.Name] = storeLease{token: last.token}
			if m.store.isAlive(m.cluster.Store.Now(), r.Session) {
				defer m.checkPassedOn(l.Name)
			}
		}
	}
	m.onHandovers()
	for _, l := range r.Leases {
		last := m.store.leases[l.Name]
		if id, _ := m.cluster.StoreData().Recorded(l.Name); m.store.isAlive(m.cluster.Store.Now(), last.session) && id != last.session {
			m.violate(ReleaseOwnLease, "session %s releases %q with token %d, and the store frees token %d of session %s",
				short(r.Session), l.Name, l.Token, last.token, short(last.session))
		}
	}
}

// onAnswerLost handles an answer that never arrives.
func (m *Monitor) onAnswerLost(msg actor.Message) {
	if a, ok := msg.(*backend.AcquireAnswer); ok {
		for _, o := range a.Outcomes {
			if o.Won {
				m.Occurred[WinAnswerLost]++
			}
		}
	}
}

// checkStore checks that the store keeps the lease of each valid term.
func (m *Monitor) checkStore() {
	for _, rec := range m.nodes {
		m.checkDeadlineBeforeExpiry(rec)
		if m.hasManyTerms(rec) {
			continue
		}
		for _, t := range rec.terms {
			if t.leaseLost || !t.valid() {
				continue
			}
			id, token := m.cluster.StoreData().Recorded(t.term.Name())
			if (id != t.term.Session() || token != t.token) && !m.store.expiresEarly(t.term.Session()) {
				holds := fmt.Sprintf("session %s holds it with token %d", short(id), token)
				if id == "" {
					holds = "it is free"
				}
				m.violateOn(rec.node, DeadlineBeforeExpiry, "%s of session %s is valid for another %v, but at the store, %s",
					describeTerm(t.term), short(t.term.Session()), term.ExpiresAt(t.term).Sub(rec.node.Now()), holds)
			}
		}
	}
}

// isLeased reports whether the store has the lease of a term for a live session.
func (m *Monitor) isLeased(t *termRecord) bool {
	id, token := m.cluster.StoreData().Recorded(t.term.Name())
	if id != t.term.Session() || token != t.token {
		return false
	}
	expires, known := m.cluster.StoreData().Expires(id)
	return known && m.cluster.Store.Now().Before(expires)
}

// onDataLoss records that the store has lost everything except the tokens. withholds says that it grants no lease until all terms from
// before have ended.
func (m *Monitor) onDataLoss(withholds bool) {
	for _, session := range m.store.sessions { //deterministic:ignore all get the same value
		session.lost = true
	}
	m.markLost(withholds, func(*termRecord) bool { return true })
	clear(m.store.queues)
	clear(m.store.notes)
	clear(m.ticks) // the notes are lost, too
	m.Occurred[DataLost]++
}

// onRestore records that the store has other data now, older ones for example.
func (m *Monitor) onRestore(withholds bool) {
	// If the clock was set back since, this limits the sessions to one lease from now.
	m.cluster.StoreData().Records(m.cluster.Store.Now())
	for id, session := range m.store.sessions { //deterministic:ignore the sessions do not affect each other
		expires, known := m.cluster.StoreData().Expires(id)
		*session = storeSession{expires: expires, lost: !known, stale: known}
	}
	for name, last := range m.store.leases { //deterministic:ignore the names do not affect each other
		id, token := m.cluster.StoreData().Recorded(name)
		if id != last.session || token != last.token {
			m.store.removed[backend.Lease{Name: name, Token: last.token}] = true
			m.store.removed[backend.Lease{Name: name, Token: token}] = true // it is back after its release
		}
		m.store.leases[name] = storeLease{id, token}
		m.store.queues[name] = m.cluster.StoreData().Waiting(name)
	}
	m.markLost(withholds, func(*termRecord) bool { return true })
	clear(m.store.notes)
	clear(m.ticks) // the last notes are lost, too
}

// onServerChanged records that the clients use another server now.
func (m *Monitor) onServerChanged(withholds bool) {
	m.onRestore(withholds)
	for _, n := range m.names { //deterministic:ignore all get the same value
		n.token = 0
	}
	m.Occurred[ServerChanged]++
}

// onStoreClockSet records that the clock by which the store ends sessions was set ahead or back.
func (m *Monitor) onStoreClockSet(d time.Duration) {
	now := m.cluster.Store.Now()
	if d < 0 {
		m.Occurred[ClockSetBack]++
		// This limits the sessions to one lease from now.
		m.cluster.StoreData().Records(now)
		for id, session := range m.store.sessions { //deterministic:ignore the sessions do not affect each other
			expires, known := m.cluster.StoreData().Expires(id)
			session.expires, session.ended = expires, !known
		}
		return
	}
	for _, session := range m.store.sessions { //deterministic:ignore all get the same value
		session.early = true
	}
	for _, rec := range m.nodes {
		if s := m.store.sessions[rec.session]; s != nil && !s.ended && !now.Before(s.expires) && rec.node.Now().Before(rec.deadline) {
			m.Occurred[ExpiredEarly]++
		}
	}
}

// onLeaseRemoved records that the store has lost the holder of a name, but not its token.
func (m *Monitor) onLeaseRemoved(name string) {
	token := m.store.leases[name].token
	m.store.leases[name] = storeLease{token: token}
	m.store.removed[backend.Lease{Name: name, Token: token}] = true
	m.markLost(false, func(t *termRecord) bool { return t.term.Name() == name })
	m.Occurred[LeaseRemoved]++
}

// markLost marks the terms whose leases the store has just lost: those for which isLost
// returns true. If the store withholds leases, no other term may begin before they have ended.
func (m *Monitor) markLost(withholds bool, isLost func(*termRecord) bool) {
	for _, n := range m.names { //deterministic:ignore the names do not affect each other
		for _, t := range n.terms {
			if !isLost(t) {
				continue
			}
			t.mayOverlap = t.mayOverlap || !withholds
			if !t.leaseLost {
				t.leaseLost, t.renewalsBeforeLoss = true, t.node.record.renewalsSent
			}
		}
	}
}
