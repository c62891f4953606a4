// Package memory is a store in the memory of one process, and the reference for the behaviour of all stores.
//
// [Store] is for tests, and for programs whose candidates all run in one process. [Model] is the state
// machine behind it, with an explicit clock; the conformance suite in package backendtest compares other
// stores with it. [NewActor] runs the model as an actor in a deterministic simulation.
package memory

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// Config configures a [Model]. The zero value is ready to use.
type Config struct {
	// MaxLease limits the lease of a session; zero means no limit. A session that asks for more is granted
	// MaxLease.
	MaxLease time.Duration
	// Wall returns the wall clock in microseconds since 1970, as a function of the model's time. A new token
	// is never below it, so tokens keep rising even after all data were lost. If Wall is nil, tokens count
	// from 1.
	Wall func(now actor.Instant) uint64
	// TokenOffset returns a constant that is added to all tokens of a name, so that those of different
	// names have no useful order, as on some real stores. It may be nil.
	TokenOffset func(name string) uint64
}

// Model is the reference state machine. It has no clock: each method receives the time. If that goes back, sessions live
// for one lease more at most. A Model is not safe for concurrent use.
//
// A lease is a record, and it is held if and only if its owner's session is alive. A free name has a record only
// while sessions wait in its queue: all names take their tokens from one counter, so no record is needed to keep
// the last token of a name.
type Model struct {
	config    Config
	sessions  map[string]*session // the live ones, and expired ones that alive has not removed yet
	leases    map[string]*record
	lastToken uint64 // of all names
	handovers []backend.Granted
	notes     noteTable
	tallies   tallyTable
	clones    uint64 // calls of Clone
	sweepAt   int    // the number of sessions at which to remove expired ones
}

type session struct {
	id, label string
	lease     time.Duration
	expires   actor.Instant       // the first instant at which it has expired
	ended     bool                // closed or expired; never reset
	revision  uint64              // of leases; see updateRevision
	leases    map[string]uint64   // name to token; nil after the end
	waits     map[string]struct{} // the names in whose queues it is
}

type record struct {
	name  string
	token uint64     // of the owner
	owner *session   // nil if there is none; it may have ended
	queue []*session // sessions that wait for the name, in the order in which they came; none has ended
}

// Handovers returns the leases that waiting sessions got in the last call of Acquire, Release or Close.
func (m *Model) Handovers() []backend.Granted { return m.handovers }

// minSweep is the number of sessions below which removing expired ones is not worth the effort.
const minSweep = 64

// NewModel returns a model without sessions and leases.
func NewModel(c Config) *Model {
	m := &Model{config: c}
	m.Reset()
	return m
}

// Reset removes all data including the tokens, like a server that was restarted without its data. Sessions
// from before have expired, but their clients rely on them until their deadlines. So until the longest lease
// has passed, a name can have two owners.
func (m *Model) Reset() {
	m.sessions = make(map[string]*session)
	m.leases = make(map[string]*record)
	m.notes = noteTable{byName: make(map[string]storedNote)}
	m.tallies = tallyTable{byKey: make(map[string]storedTally)}
	m.lastToken, m.handovers = 0, nil
	m.sweepAt = minSweep
}

// Clone returns an independent copy of the model, like a backup of a server's data.
func (m *Model) Clone() *Model {
	m.clones++
	c := &Model{
		config: m.config, sweepAt: m.sweepAt, lastToken: m.lastToken, notes: m.notes.clone(), tallies: m.tallies.clone(),
		sessions: make(map[string]*session, len(m.sessions)), leases: make(map[string]*record, len(m.leases)),
	}
	for id, s := range m.sessions { //deterministic:ignore the copies do not depend on each other
		copied := *s
		copied.leases, copied.waits = maps.Clone(s.leases), maps.Clone(s.waits)
		if copied.tracked() {
			copied.updateRevision("", m.clones) // the copy may replace newer data
		}
		c.sessions[id] = &copied
	}
	for name, r := range m.leases { //deterministic:ignore the copies do not depend on each other
		copied := &record{name: name, token: r.token}
		if r.owner != nil {
			copied.owner = c.sessions[r.owner.id] // nil for a session that has ended
		}
		for _, waiting := range r.queue {
			copied.queue = append(copied.queue, c.sessions[waiting.id])
		}
		c.leases[name] = copied
	}
	return c
}

// Open begins a session. The caller chooses its id, which must be new.
func (m *Model) Open(now actor.Instant, id string, lease time.Duration, label string) (backend.Grant, error) {
	if lease <= 0 {
		return backend.Grant{}, fmt.Errorf("simba: the lease %v of a session must be above zero", lease)
	}
	if _, used := m.sessions[id]; used {
		return backend.Grant{}, fmt.Errorf("simba: the session id %q is in use", id)
	}
	m.sweep(now)
	if m.config.MaxLease > 0 {
		lease = min(lease, m.config.MaxLease)
	}
	m.sessions[id] = &session{
		id: id, label: label, lease: lease, expires: now.Add(lease),
		revision: 1, leases: make(map[string]uint64), waits: make(map[string]struct{}),
	}
	return backend.Grant{Session: id, Remaining: lease}, nil
}

// Renew extends a session by its lease, counted from now.
func (m *Model) Renew(now actor.Instant, id string, known uint64, full bool) (backend.Renewal, error) {
	s := m.session(now, id)
	if s == nil {
		return backend.Renewal{}, backend.ErrExpired // R2: there is no way back
	}
	s.expires = now.Add(s.lease)
	r := backend.Renewal{Remaining: s.lease, Revision: s.revision}
	if s.tracked() {
		r.Tracked, r.Count = true, len(s.leases)
	}
	if full || known != s.revision {
		r.Complete = true
		r.Leases = make([]backend.Lease, 0, len(s.leases))
		for _, name := range slices.Sorted(maps.Keys(s.leases)) {
			r.Leases = append(r.Leases, backend.Lease{Name: name, Token: s.leases[name]})
		}
	}
	return r, nil
}

// tracked reports whether the session's renewals are Tracked; see [backend.Renewal].
func (s *session) tracked() bool { return len(s.leases) > backend.SmallSession }

// ownChange is called after a win or a release. The revision stays if the session was tracked before
// the change, and still is.
func (s *session) ownChange(name string, token uint64) {
	if len(s.leases) <= backend.SmallSession+1 {
		s.updateRevision(name, token)
	}
}

// updateRevision sets a new revision after the session has won the lease of name with token. After a release, token
// is 0.
//
// The revision is a hash of all changes so far. A counter would not do: a store that was restored from older
// data would give the same numbers to other sets of leases.
func (s *session) updateRevision(name string, token uint64) {
	line := make([]byte, 0, 64+backend.MaxName)
	line = append(strconv.AppendUint(line, s.revision, 10), ' ')
	line = append(strconv.AppendUint(line, token, 10), ' ')
	h := fnv.New64a()
	h.Write(append(append(line, name...), '\n'))
	s.revision = max(h.Sum64(), 1)
}

// Close ends a session and returns those of its names that are vacant now, in order. The other ones have passed to
// waiting sessions; see Handovers.
func (m *Model) Close(now actor.Instant, id string) (vacated []string) {
	m.handovers = nil
	s := m.session(now, id)
	if s == nil {
		return nil
	}
	names := slices.Sorted(maps.Keys(s.leases))
	m.end(s)
	for _, name := range names {
		if !m.passOn(now, name) {
			vacated = append(vacated, name)
		}
	}
	return vacated
}

// Expires returns when a session expires unless it is renewed, which may be in the past. known is false if the model has
// no record of the session.
func (m *Model) Expires(id string) (at actor.Instant, known bool) {
	s := m.sessions[id]
	if s == nil {
		return 0, false
	}
	return s.expires, true
}

// session returns the session with this id, or nil if there is none or it has expired.
func (m *Model) session(now actor.Instant, id string) *session {
	if s := m.sessions[id]; s != nil && m.alive(now, s) {
		return s
	}
	return nil
}

// alive reports whether a session is alive, and ends it if it has expired. A session expires only here: it has ended
// before the caller acts on the result, so a renewal cannot revive it later (R2).
func (m *Model) alive(now actor.Instant, s *session) bool {
	if !s.ended && !now.Before(s.expires) {
		m.end(s)
	}
	s.expires = min(s.expires, now.Add(s.lease)) // it is later only if the clock was set back
	return !s.ended
}

// end removes a session for good, also from queues. Its leases become vacant, because their owner has ended.
func (m *Model) end(s *session) {
	s.ended = true
	for name := range s.leases { //deterministic:ignore the names do not affect each other
		m.forget(name)
	}
	for name := range s.waits { //deterministic:ignore the names do not affect each other
		m.leases[name].updateQueue(s, false)
		m.forget(name)
	}
	s.leases = nil
	delete(m.sessions, s.id)
}

// forget removes the record of name if no session owns it or waits for it.
func (m *Model) forget(name string) {
	if r := m.leases[name]; (r.owner == nil || r.owner.ended) && len(r.queue) == 0 {
		delete(m.leases, name)
	}
}

// sweep removes the expired sessions of clients that have stopped without closing them. Open calls it, and it does
// nothing until the number of sessions has doubled, so its average cost for each opened session is constant.
func (m *Model) sweep(now actor.Instant) {
	if len(m.sessions) < m.sweepAt {
		return
	}
	m.removeExpired(now)
	m.sweepAt = max(minSweep, 2*len(m.sessions))
}

func (m *Model) removeExpired(now actor.Instant) {
	for _, s := range m.sessions { //deterministic:ignore the sessions do not affect each other
		m.alive(now, s) // removes it if it has expired
	}
}
