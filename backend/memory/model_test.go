package memory_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

const second = actor.Instant(time.Second)

// testModel is a model with helpers that fail the test if a call does.
type testModel struct {
	*memory.Model
	t testing.TB
}

func newTestModel(t testing.TB, c memory.Config) *testModel { return &testModel{memory.NewModel(c), t} }

func (m *testModel) open(now actor.Instant, id string, lease time.Duration) {
	m.t.Helper()
	if g, err := m.Open(now, id, lease, "label of "+id); err != nil || g.Session != id {
		m.t.Fatalf("Open returned %+v, %v", g, err)
	}
}

func (m *testModel) win(now actor.Instant, id, name string) uint64 {
	m.t.Helper()
	o, err := m.Acquire(now, id, []string{name}, backend.Each)
	if err != nil || !o[0].Won {
		m.t.Fatalf("Acquire returned %+v, %v", o, err)
	}
	return o[0].Token
}

func (m *testModel) expectExpired(now actor.Instant, id string) {
	m.t.Helper()
	if _, err := m.Renew(now, id, 0, true); !errors.Is(err, backend.ErrExpired) {
		m.t.Fatalf("Renew of %s at %v returned %v", id, time.Duration(now), err)
	}
	if o, err := m.Acquire(now, id, []string{"new"}, backend.Each); !errors.Is(err, backend.ErrExpired) || o != nil {
		m.t.Fatalf("Acquire by %s at %v returned %+v, %v", id, time.Duration(now), o, err)
	}
}

func TestGrantIsLimited(t *testing.T) {
	m := newTestModel(t, memory.Config{MaxLease: time.Second})
	for asked, want := range map[time.Duration]time.Duration{time.Minute: time.Second, time.Second: time.Second, 1: 1} {
		g, err := m.Open(0, fmt.Sprint(asked), asked, "")
		if err != nil || g.Remaining != want {
			t.Errorf("Open(%v) granted %v (%v), want %v", asked, g.Remaining, err, want)
		}
	}
	if r, err := m.Renew(second-1, "1m0s", 0, false); err != nil || r.Remaining != time.Second {
		t.Errorf("a renewal granted %v (%v), want 1s", r.Remaining, err)
	}
	m.expectExpired(2*second-1, "1m0s")
}

func TestOpenRefuses(t *testing.T) {
	m := newTestModel(t, memory.Config{})
	for _, lease := range []time.Duration{0, -1} {
		if _, err := m.Open(0, "x", lease, ""); err == nil {
			t.Errorf("Open accepts a lease of %v", lease)
		}
	}
	m.open(0, "used", time.Second) // R3
	if _, err := m.Open(0, "used", time.Second, ""); err == nil {
		t.Error("Open accepts a session id twice")
	}
}

// A session expires exactly when the granted time has passed.
func TestExpiryIsExact(t *testing.T) {
	m := newTestModel(t, memory.Config{})
	m.open(5, "a", 10)
	m.open(5, "b", 100)
	token := m.win(5, "a", "x")
	if h := m.Inspect(14, []string{"x"})[0]; !h.Held || h.Remaining != 1 || h.Token != token || h.Label != "label of a" {
		t.Errorf("one nanosecond before the expiry, the holder is %+v", h)
	}
	if _, err := m.Renew(14, "a", 0, false); err != nil {
		t.Errorf("one nanosecond before the expiry, Renew returned %v", err)
	}
	if h := m.Inspect(24, []string{"x"})[0]; h != (backend.Holder{Name: "x"}) {
		t.Errorf("at the expiry, the holder is %+v, want none", h)
	}
	m.expectExpired(24, "a")
}

// R2: expiry is final whichever call detects it, even if the clock goes back afterwards.
func TestExpiryIsFinal(t *testing.T) {
	detect := map[string]func(m *testModel){
		"renew":     func(m *testModel) { m.expectExpired(10, "a") },
		"acquire":   func(m *testModel) { m.Acquire(10, "a", nil, backend.Each) },
		"release":   func(m *testModel) { m.Release(10, "a", nil) },
		"inspect":   func(m *testModel) { m.Inspect(10, []string{"x"}) },
		"all":       func(m *testModel) { m.Inspect(10, nil) },
		"available": func(m *testModel) { m.Available(10, "", []string{"x"}) },
		"rival":     func(m *testModel) { m.win(10, "b", "x") },
		"close":     func(m *testModel) { m.Close(10, "a") },
	}
	for name, f := range detect {
		t.Run(name, func(t *testing.T) {
			m := newTestModel(t, memory.Config{})
			m.open(0, "a", 10)
			m.open(0, "b", 1000)
			m.win(0, "a", "x")
			f(m)
			m.expectExpired(9, "a")
			m.win(9, "b", "x")
		})
	}
}

// R19: the next token is greater than the last one of the name, and not below the wall clock.
func TestTokens(t *testing.T) {
	var wall uint64
	m := newTestModel(t, memory.Config{Wall: func(actor.Instant) uint64 { return wall }})
	m.open(0, "a", time.Hour)
	take := func(clock uint64) uint64 {
		wall = clock
		token := m.win(0, "a", "x")
		m.Release(0, "a", []backend.Lease{{Name: "x", Token: token}})
		return token
	}
	for i, c := range []struct{ wall, want uint64 }{
		{1000, 1000}, // the first token is the wall clock
		{1000, 1001}, // the clock has not moved
		{900, 1002},  // the clock went back
		{2000, 2000}, // the clock is ahead of the last token again
	} {
		if got := take(c.wall); got != c.want {
			t.Errorf("token %d at time %d is %d, want %d", i, c.wall, got, c.want)
		}
	}
	m.Reset() // loses the last token
	m.open(0, "a", time.Hour)
	if got := take(2001); got != 2001 {
		t.Errorf("after Reset, the token is %d, want 2001", got)
	}
	plain := newTestModel(t, memory.Config{})
	plain.open(0, "a", time.Hour)
	if got := plain.win(0, "a", "x"); got != 1 {
		t.Errorf("without a wall clock, the first token is %d, want 1", got)
	}
}

func TestResetForgetsEverything(t *testing.T) {
	m := newTestModel(t, memory.Config{})
	m.open(0, "a", time.Hour)
	m.win(0, "a", "x")
	m.Reset()
	if all := m.Inspect(0, nil); len(all) != 0 {
		t.Errorf("after Reset, the leases are %+v, want none", all)
	}
	m.expectExpired(0, "a")
}

func TestReleaseReturnsWhatItFreed(t *testing.T) {
	m := newTestModel(t, memory.Config{})
	m.open(0, "a", time.Hour)
	m.open(0, "b", 10)
	x, y, z := m.win(0, "a", "x"), m.win(0, "a", "y"), m.win(0, "b", "z")
	lease := func(name string, token uint64) backend.Lease { return backend.Lease{Name: name, Token: token} }
	freed := m.Release(0, "a", []backend.Lease{
		lease("y", y), lease("x", x+1), lease("z", z), lease("y", y), lease("no", 1), lease("x", x),
	})
	if !slices.Equal(freed, []string{"y", "x"}) {
		t.Errorf("Release returned %q, want y and x", freed)
	}
	if freed := m.Release(10, "b", []backend.Lease{lease("z", z)}); freed != nil {
		t.Errorf("Release of an expired session returned %q, want none", freed)
	}
}

func TestCloseReturnsWhatItFreed(t *testing.T) {
	m := newTestModel(t, memory.Config{})
	m.open(0, "a", time.Hour)
	for _, name := range []string{"c", "a", "b"} {
		m.win(0, "a", name)
	}
	if got := m.Close(0, "a"); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("Close returned %q, want a, b and c", got)
	}
	if got := m.Close(0, "a"); got != nil {
		t.Errorf("the second Close returned %q, want nothing", got)
	}
}

func TestAvailable(t *testing.T) {
	m := newTestModel(t, memory.Config{})
	m.open(0, "a", 20)
	m.open(0, "b", 30)
	m.win(0, "a", "x")
	m.win(0, "b", "y")
	for _, c := range []struct {
		now    actor.Instant
		vacant string
		next   actor.Instant
	}{{0, "[z]", 20}, {19, "[z]", 20}, {20, "[x z]", 30}, {30, "[x y z]", actor.MaxInstant}} {
		vacant, next := m.Available(c.now, "", []string{"x", "y", "z"})
		if fmt.Sprint(vacant) != c.vacant || next != c.next {
			t.Errorf("Available at %d returned %v and %d, want %s and %d", c.now, vacant, next, c.vacant, c.next)
		}
	}
}

// A request should have each name once. If it repeats a name, both outcomes have the same token.
func TestNamesThatRepeatHaveOneToken(t *testing.T) {
	m := newTestModel(t, memory.Config{})
	m.open(0, "a", time.Hour)
	got, err := m.Acquire(0, "a", []string{"x", "y", "x"}, backend.AllOrNone)
	if err != nil || !got[0].Won || !got[2].Won || got[0].Token != got[2].Token {
		t.Errorf("Acquire returned %+v, %v", got, err)
	}
}

// A renewal omits the list of leases if the client knows its revision.
func TestKnownRevisionOmitsTheList(t *testing.T) {
	m := newTestModel(t, memory.Config{})
	m.open(0, "a", time.Hour)
	m.win(0, "a", "x")
	first, _ := m.Renew(0, "a", 0, false)
	if !first.Complete || len(first.Leases) != 1 {
		t.Fatalf("the first renewal returned %+v", first)
	}
	if again, _ := m.Renew(0, "a", first.Revision, false); again.Complete || again.Leases != nil {
		t.Errorf("a renewal with the known revision returned %+v, want no list", again)
	}
	if again, _ := m.Renew(0, "a", first.Revision, true); !again.Complete || len(again.Leases) != 1 {
		t.Errorf("a renewal that asks for the full list returned %+v, want one lease", again)
	}
}

func TestCloneIsIndependent(t *testing.T) {
	m := newTestModel(t, memory.Config{})
	m.open(0, "a", time.Minute)
	m.open(0, "closed", time.Minute)
	lease := backend.Lease{Name: "x", Token: m.win(0, "a", "x")}
	if _, _, err := m.PutNote(0, "a", lease, backend.Note{Version: 1}); err != nil {
		t.Fatal(err)
	}
	m.win(0, "closed", "y")
	m.Close(0, "closed")
	saved := &testModel{m.Clone(), t}

	if _, _, err := m.PutNote(0, "a", lease, backend.Note{Version: 2}); err != nil {
		t.Fatal(err)
	}
	m.Release(0, "a", []backend.Lease{lease})
	m.open(0, "b", time.Minute)
	m.win(0, "b", "y")
	if got := saved.Inspect(0, nil); len(got) != 1 || got[0].Name != "x" || got[0].Session != "a" || got[0].Token != lease.Token {
		t.Errorf("the leases of the copy are %+v, want x of session a", got)
	}
	if note, held, err := saved.PutNote(0, "a", lease, backend.Note{}); err != nil || !held || note.Version != 1 {
		t.Errorf("the note of the copy is %+v (held %t, %v), want version 1", note, held, err)
	}
	saved.expectExpired(0, "closed")
	saved.expectExpired(0, "b")
	saved.Close(0, "a")
	if _, err := m.Renew(0, "a", 0, true); err != nil {
		t.Errorf("closing a session of the copy ended that of the original: %v", err)
	}
}

// A session that has no lease of a name does not own a lease with the token 0 either.
func TestNoLeaseHasTokenZero(t *testing.T) {
	m := newTestModel(t, memory.Config{})
	m.open(0, "a", time.Minute)
	m.open(0, "b", time.Minute)
	m.win(0, "b", "x")
	lease := backend.Lease{Name: "x"}
	if vacated := m.Release(0, "a", []backend.Lease{lease}); len(vacated) > 0 {
		t.Errorf("Release has vacated %v", vacated)
	}
	if _, held, err := m.PutNote(0, "a", lease, backend.Note{Version: 1, Text: "note"}); held || err != nil {
		t.Errorf("PutNote returned held %v, error %v", held, err)
	}
}

// Whatever happens, the model has a record only of names that are held or waited for, and a session's revision changes with its leases.
func TestRandomOperations(t *testing.T) {
	names := []string{"a", "b", "c", "d"}
	for seed := range uint64(200) {
		m, r, now := newTestModel(t, memory.Config{}), rand.New(rand.NewPCG(seed, 0)), actor.Instant(0)
		revisions, known := make(map[string]uint64), make(map[string][]backend.Lease)
		var log []string
		for range 50 {
			id, name := fmt.Sprint("s", r.IntN(4)), names[r.IntN(len(names))]
			holder := m.Inspect(now, []string{name})[0]
			operation := r.IntN(8)
			log = append(log, fmt.Sprint(operation, id, name))
			switch operation {
			case 0:
				now = now.Add(time.Duration(r.Int64N(int64(time.Second))))
			case 1:
				if _, open := m.Expires(id); !open {
					m.open(now, id, time.Second)
					delete(known, id)
					delete(revisions, id)
				}
			case 2:
				m.Close(now, id)
			case 3:
				m.Release(now, holder.Session, []backend.Lease{{Name: name, Token: holder.Token}})
			case 4:
				m.Remove(name)
				delete(revisions, holder.Session) // an operator does not change the revision
			case 5:
				m.Take(now, id, holder)
			default:
				m.Acquire(now, id, names[:1+r.IntN(len(names))], []backend.Mode{backend.Each, backend.EachOrQueue, backend.AllOrNone}[r.IntN(3)])
			}
			for _, name := range m.Records(now) {
				if !m.Inspect(now, []string{name})[0].Held && len(m.Waiting(name)) == 0 {
					t.Fatalf("seed %d: after %v, there is a record of %s, which no session holds or waits for", seed, log, name)
				}
			}
			for i := range 4 {
				id := fmt.Sprint("s", i)
				if r.IntN(2) == 0 {
					continue // without renewals, it expires
				}
				renewal, err := m.Renew(now, id, revisions[id], false)
				if err != nil {
					continue
				}
				full, _ := m.Renew(now, id, 0, true)
				if !renewal.Complete && !slices.Equal(full.Leases, known[id]) {
					t.Fatalf("seed %d: after %v, %s has %v, and the revision of %v", seed, log, id, full.Leases, known[id])
				}
				revisions[id], known[id] = full.Revision, full.Leases
			}
		}
	}
}

// A copy has the queues and the last token. Handovers lists only those of the last call.
func TestHandoversOfClone(t *testing.T) {
	m := newTestModel(t, memory.Config{})
	for _, id := range []string{"a", "b", "c"} {
		m.open(0, id, time.Minute)
		m.Acquire(0, id, []string{"x"}, backend.EachOrQueue)
	}
	for name, next := range map[string]func(c *memory.Model){
		"Acquire": func(c *memory.Model) { c.Acquire(0, "a", nil, backend.Each) },
		"Release": func(c *memory.Model) { c.Release(0, "a", nil) },
		"Close":   func(c *memory.Model) { c.Close(0, "a") },
		"Reset":   (*memory.Model).Reset,
	} {
		c := m.Clone()
		want := []backend.Granted{{Session: "b", Lease: backend.Lease{Name: "x", Token: 2}}}
		if vacated := c.Close(0, "a"); len(vacated) > 0 || !slices.Equal(c.Handovers(), want) || !slices.Equal(c.Waiting("x"), []string{"c"}) {
			t.Errorf("Close vacated %v, handed over %v, and left %v waiting", vacated, c.Handovers(), c.Waiting("x"))
		}
		if next(c); len(c.Handovers()) > 0 {
			t.Errorf("after %s, the handovers are %v, want none", name, c.Handovers())
		}
	}
}

// A record shows its owner until the model ends the session, or an operator removes the lease.
func TestRecorded(t *testing.T) {
	for name, end := range map[string]func(m *testModel){
		"expiry":  func(m *testModel) { m.expectExpired(10, "a") },
		"removal": func(m *testModel) { m.Remove("x"); m.Remove("x") },
		"reset":   func(m *testModel) { m.Reset() },
	} {
		m := newTestModel(t, memory.Config{})
		m.open(0, "a", 10)
		m.open(0, "b", 100)
		won := m.win(0, "a", "x")
		m.Acquire(0, "b", []string{"x"}, backend.EachOrQueue)
		if id, token := m.Recorded("x"); id != "a" || token != won {
			t.Errorf("the record has %q and %d, want a and %d", id, token, won)
		}
		end(m)
		if id, token := m.Recorded("x"); id != "" || token != 0 {
			t.Errorf("after the %s, the record has %q and %d", name, id, token)
		}
	}
}

// Take needs the exact holder, which must be another session.
func TestTakeNeedsTheHolder(t *testing.T) {
	for _, c := range []struct {
		by, from  string
		token     uint64
		remaining time.Duration // zero if the lease is not taken
	}{{"b", "a", 1, 7}, {"a", "a", 1, 0}, {"b", "c", 1, 0}, {"b", "a", 2, 0}} {
		m := newTestModel(t, memory.Config{})
		m.open(0, "a", 10)
		m.open(0, "b", 100)
		m.win(0, "a", "x")
		taken, remaining, err := m.Take(3, c.by, backend.Holder{Name: "x", Session: c.from, Token: c.token})
		if owner, _ := m.Recorded("x"); err != nil || taken != (c.remaining > 0) || remaining != c.remaining || taken != (owner == "b") {
			t.Errorf("%+v: Take returned %t, %v, %v, and the owner is %q", c, taken, remaining, err, owner)
		}
	}
}

// After the clock was set back, a session lives for one lease at most.
func TestClockSetBackLimitsExpiry(t *testing.T) {
	m := newTestModel(t, memory.Config{})
	m.open(100, "a", 10)
	m.win(0, "a", "x")
	m.expectExpired(10, "a")
}

// A session that has left a queue in a copy still leaves it in the original. After Reset, tokens count from 1.
func TestQueueAfterCloneAndTokenAfterReset(t *testing.T) {
	m := newTestModel(t, memory.Config{})
	for _, id := range []string{"a", "b"} {
		m.open(0, id, time.Minute)
		m.Acquire(0, id, []string{"x"}, backend.EachOrQueue)
	}
	m.Clone().Close(0, "b")
	if m.Close(0, "b"); len(m.Waiting("x")) > 0 {
		t.Errorf("the queue is %v, want it empty", m.Waiting("x"))
	}
	m.Reset()
	m.open(0, "a", time.Minute)
	if got := m.win(0, "a", "x"); got != 1 {
		t.Errorf("after Reset, the token is %d, want 1", got)
	}
}
