package backendtest

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

// modelCheck is the name of the check that compares the store with the reference model.
const modelCheck = "BehavesLikeTheModel"

// runsPerStore limits how many runs of the comparison share a store. Each step lists all leases, and
// a store such as NATS then also reads a marker for each session that earlier runs have closed.
const runsPerStore = 10

// compareWithModel runs the same random operations on the driver and on the reference model, and compares each answer.
//
// The store and the model have different ids, tokens and revisions. So the check compares what they stand for: where the
// model repeats a token, the store must repeat its own, and where the model has a new one, the store must have a greater
// one. If the suite can move the store's time, it lets time pass between the operations.
func compareWithModel(tb testing.TB, c Config) {
	var s *suite
	scope := &cleanupScope{TB: tb}
	defer func() { scope.end() }()
	runs := 0
	rapid.Check(tb, func(t *rapid.T) {
		// Opening a store may be slow, so runs share one and use different names. After a failure, s is nil, and the next run
		// opens a new store.
		if s == nil || runs%runsPerStore == 0 {
			scope.end()
			s = newSuite(scope, c)
		}
		shared := s
		s = nil
		runs++
		m := newComparison(shared, fmt.Sprint(runs))
		m.open(t)
		m.open(t)
		t.Repeat(m.actions())
		m.end(t)
		s = shared
	})
}

// cleanupScope is a [testing.TB] whose cleanup functions run when end is called.
type cleanupScope struct {
	testing.TB
	cleanups []func()
}

func (s *cleanupScope) Cleanup(f func()) { s.cleanups = append(s.cleanups, f) }

func (s *cleanupScope) end() {
	for _, f := range slices.Backward(s.cleanups) {
		defer f()
	}
	s.cleanups = nil
}

// comparison is one run of compareWithModel.
type comparison struct {
	suite    *suite
	model    *memory.Model
	now      actor.Instant // the model's time
	names    []string      // the names that sessions compete for
	sessions []*sessionPair
	tokens   map[string][]tokenPair // all tokens of each name, in the order of its terms
	mortal   map[string]uint64      // for each note that has a lifetime or was deleted, the model's token of that write
}

// sessionPair is a session in the store and the same session in the model.
type sessionPair struct {
	driver           backend.Driver
	storeID, modelID string
	requested        time.Duration
	expires          actor.Instant
	known            []revision // the complete lists that the store has returned
}

// tokenPair is the token of a term in the store and in the model.
type tokenPair struct{ inStore, inModel uint64 }

// revision is a list of leases that the store has returned, with the number of its revision.
type revision struct {
	number uint64
	leases []backend.Lease
}

// maxAlive is the largest number of sessions that compete at a time.
const maxAlive = 3

func newComparison(s *suite, run string) *comparison {
	m := &comparison{suite: s, model: memory.NewModel(memory.Config{}), tokens: make(map[string][]tokenPair), mortal: make(map[string]uint64)}
	for _, name := range []string{"a", "A", "b", "c.d", "e:1"} {
		m.names = append(m.names, run+name)
	}
	m.sessions = []*sessionPair{{driver: s.drivers[0], storeID: "unknown", modelID: "unknown"}} // never opened
	return m
}

func (m *comparison) actions() map[string]func(*rapid.T) {
	actions := map[string]func(*rapid.T){
		"open":     m.open,
		"renew":    func(t *rapid.T) { m.renew(t, false) },
		"list":     func(t *rapid.T) { m.renew(t, true) },
		"acquire":  func(t *rapid.T) { m.acquire(t, backend.Each) },
		"all":      func(t *rapid.T) { m.acquire(t, backend.AllOrNone) },
		"release":  m.releaseAny,
		"free":     m.releaseOwned,
		"close":    m.close,
		"note":     m.note,
		"combined": m.combined,
		"take":     m.take,
		"inspect": func(t *rapid.T) {
			m.inspect(t, rapid.SliceOfN(rapid.SampledFrom(m.names), 0, 8).Draw(t, "names"))
		},
		"": func(t *rapid.T) { m.inspect(t, nil) }, // after each of the others
	}
	if m.suite.store.Advance != nil {
		actions["pass"] = m.advance
	}
	if m.suite.hasExtendedNotes() {
		actions["notes"] = m.readNotes
	}
	if !m.suite.config.NoQueues {
		actions["queue"] = func(t *rapid.T) { m.acquire(t, backend.EachOrQueue) }
	}
	return actions
}

// virtualTime reports whether the suite can move the store's time, so that sessions expire in this comparison.
func (m *comparison) virtualTime() bool { return m.suite.store.Advance != nil }

func (m *comparison) alive() []*sessionPair {
	return slices.DeleteFunc(slices.Clone(m.sessions), func(p *sessionPair) bool { return !m.now.Before(p.expires) })
}

// session draws a session, in most cases one that is alive.
func (m *comparison) session(t *rapid.T) *sessionPair {
	from := m.alive()
	if len(from) == 0 || rapid.IntRange(0, 4).Draw(t, "any") == 4 {
		from = m.sessions
	}
	return from[rapid.IntRange(0, len(from)-1).Draw(t, "session")]
}

// compareExpired checks that the store and the model agree on whether the session has expired, and reports whether it is
// alive.
func compareExpired(t *rapid.T, call string, p *sessionPair, fromStore, fromModel error) bool {
	t.Helper()
	switch {
	case fromStore != nil && !errors.Is(fromStore, backend.ErrExpired):
		t.Fatalf("%s by %s: %v", call, p.modelID, fromStore)
	case (fromStore == nil) != (fromModel == nil):
		t.Fatalf("R2: %s by %s returned %v, want %v as in the model", call, p.modelID, fromStore, fromModel)
	}
	return fromModel == nil
}

// compareRemaining compares the time that a session has left.
func (m *comparison) compareRemaining(t *rapid.T, fromStore, fromModel time.Duration, p *sessionPair) {
	t.Helper()
	if fromStore <= 0 || fromStore > p.requested {
		t.Fatalf("%s has %v left; want above zero and at most its lease of %v", p.modelID, fromStore, p.requested)
	}
	// A store may round to milliseconds, but only down.
	if m.virtualTime() && (fromStore > fromModel || fromStore <= fromModel-time.Millisecond) {
		t.Fatalf("%s has %v left, want %v", p.modelID, fromStore, fromModel)
	}
}

// learnHandovers records the tokens of the leases that waiting sessions got in the last operation of the model.
func (m *comparison) learnHandovers(t *rapid.T, driver backend.Driver) {
	t.Helper()
	m.learnTokens(t, driver, m.model.Handovers())
}

// learnTokens records the store's tokens of leases that the model has granted.
func (m *comparison) learnTokens(t *rapid.T, driver backend.Driver, granted []backend.Granted) {
	t.Helper()
	ctx, cancel := m.suite.callContext()
	defer cancel()
	for _, h := range granted {
		holders, err := driver.Inspect(ctx, []string{h.Name})
		if err != nil {
			t.Fatalf("Inspect(%q): %v", h.Name, err)
		}
		if !holders[0].Held {
			t.Fatalf("%q is vacant; want it to pass to %s, which waited for it", h.Name, h.Session)
		}
		m.compareTokens(t, backend.Outcome{Token: holders[0].Token}, backend.Outcome{Name: h.Name, Token: h.Token})
	}
}

// storeLeases replaces the tokens of the model's leases by those of the store.
func (m *comparison) storeLeases(t *rapid.T, fromModel []backend.Lease) []backend.Lease {
	t.Helper()
	fromStore := make([]backend.Lease, len(fromModel))
	for i, l := range fromModel {
		fromStore[i] = backend.Lease{Name: l.Name, Token: m.storeToken(t, l.Name, l.Token)}
	}
	return sorted(fromStore)
}

// storeToken returns the store's token for the term that has this token in the model.
func (m *comparison) storeToken(t *rapid.T, name string, fromModel uint64) uint64 {
	t.Helper()
	for _, pair := range m.tokens[name] {
		if pair.inModel == fromModel {
			return pair.inStore
		}
	}
	t.Fatalf("the store has no token for the model's token %d of %q", fromModel, name)
	return 0
}

// compareHolder compares the holders of a name.
func (m *comparison) compareHolder(t *rapid.T, fromStore, fromModel backend.Holder) {
	t.Helper()
	want := fromModel
	if fromModel.Held {
		i := slices.IndexFunc(m.sessions, func(p *sessionPair) bool { return p.modelID == fromModel.Session })
		p := m.sessions[i]
		m.compareRemaining(t, fromStore.Remaining, fromModel.Remaining, p)
		want.Session, want.Token, want.Remaining = p.storeID, m.storeToken(t, fromModel.Name, fromModel.Token), fromStore.Remaining
	}
	if fromStore != want {
		t.Fatalf("the holder of %q is %+v, want %+v", fromModel.Name, fromStore, want)
	}
}

// end closes all sessions, so that the next run starts with an empty store.
func (m *comparison) end(t *rapid.T) {
	for _, p := range m.alive() {
		m.closeSession(t, p)
	}
	m.inspect(t, nil)
}
