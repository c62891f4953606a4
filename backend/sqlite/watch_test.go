package sqlite

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// Watch reports a release of another process, because the file changes.
func TestWatchNoticesAnotherProcess(t *testing.T) {
	testtier.Race(t)
	s := newStore(t, systemEnvironment())
	p := start(t, "hold", s.path, "name", "1h")
	p.Line()
	w := s.StartWatch("name", "never held")
	w.Expect("never held") // the watch has read the names
	p.Send("release")
	p.Expect("released")
	w.Expect("name")
}

// Watch reports a vacant name again after it has left the set and joined it again: the new subscriber has not received the
// first report.
func TestWatchReportsANameThatWasRemovedAndAdded(t *testing.T) {
	testtier.Race(t)
	s := newStore(t, systemEnvironment())
	w := s.StartWatch("name")
	w.Expect("name")
	w.Set.Update([]string{"name"}, []string{"name"})
	w.Expect("name")
}

// Watch reports the names of a killed process when its session expires.
func TestWatchNoticesExpiry(t *testing.T) {
	testtier.Race(t)
	s := newStore(t, systemEnvironment())
	p := start(t, "hold", s.path, "name", "1s")
	p.Line()
	w := s.StartWatch("name", "never held")
	w.Expect("never held")
	p.Kill()
	w.Expect("name")
	if h := s.Holder("name"); h.Held {
		t.Errorf("Watch reported the name while it had the holder %+v", h)
	}
}

// A release by this process wakes its poller, so that watches do not wait for the next poll.
func TestReleasesOfThisProcessWakeThePoller(t *testing.T) {
	s := newStore(t, systemEnvironment())
	a, b := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	token := s.MustAcquire(a, "a")
	s.MustAcquire(b, "b")
	woken := func() {
		t.Helper()
		select {
		case <-s.poller.freed:
		default:
			t.Error("the signal for the poller was not sent")
		}
	}
	s.MustRelease(a, "a", token)
	woken()
	s.MustClose(b)
	woken()
}

// Watch reports a name once for each term that ends, even if it sees the name vacant before and after the term.
func TestWatchReportsOnceForEachTerm(t *testing.T) {
	testtier.Race(t)
	c := &testClock{}
	s := newStore(t, c.environment())
	session := s.OpenSession(time.Hour)
	w := s.StartWatch("a")
	w.Expect("a")
	w.Set.Update([]string{"b"}, nil)
	w.Expect("b")
	for range 10 {
		s.MustRelease(session, "a", s.MustAcquire(session, "a"))
		w.Expect("a")
		s.MustRenew(session) // changes the file, but neither of the names
		s.MustRelease(session, "b", s.MustAcquire(session, "b"))
		w.Expect("b")
	}
	w.End()
	if len(w.Reported) > 0 {
		t.Errorf("Watch reported %d names again", len(w.Reported))
	}
}

// Watch reports the name of an expired owner once, after the file has changed.
func TestWatchReportsExpiryOnce(t *testing.T) {
	testtier.Race(t)
	c := &testClock{}
	s := newStore(t, c.environment())
	s.MustAcquire(s.OpenSession(time.Hour), "a")
	w := s.StartWatch("a", "never held")
	w.Expect("never held")
	c.advance(time.Hour)
	s.OpenSession(time.Hour) // changes the file, so that the watch reads the names
	w.Expect("a")
	w.Set.Update([]string{"b"}, nil)
	w.Expect("b")
	s.OpenSession(time.Hour)
	w.Set.Update([]string{"c"}, nil)
	w.Expect("c")
	w.End()
	if len(w.Reported) > 0 {
		t.Errorf("Watch reported %d names again", len(w.Reported))
	}
}

// countingClock calls onRead at each reading of the clock.
type countingClock struct {
	actor.Clock
	onRead func()
}

func (r countingClock) Now() actor.Instant {
	r.onRead()
	return r.Clock.Now()
}

// Watch reads the names only after the file has changed. Without names, it reads none. A read of the names reads the clock.
func TestWatchDoesNotSpin(t *testing.T) {
	testtier.Race(t)
	s := newStore(t, systemEnvironment())
	session := s.OpenSession(time.Hour)
	s.MustAcquire(session, "name")
	var reads atomic.Int64
	env := systemEnvironment()
	env.clock = countingClock{env.clock, func() { reads.Add(1) }}
	watcher := openStore(t, s.path, env)
	// The time in which the test checks that Watch does not read names. A correct Watch passes with any value.
	const idle = 200 * time.Millisecond
	w := watcher.StartWatch()
	s.MustRenew(session)
	time.Sleep(idle)
	if n := reads.Load(); n > 0 {
		t.Errorf("without names, Watch read the clock %d times, want 0", n)
	}
	w.Set.Update([]string{"name", "never held"}, nil)
	w.Expect("never held")
	const changes = 20
	for range changes {
		before := reads.Load()
		s.MustRenew(session)
		drivertest.Eventually(t, "Watch reads the names after a change", func() bool { return reads.Load() > before })
	}
	time.Sleep(idle)
	if n := reads.Load(); n > 2*(changes+2) {
		t.Errorf("Watch read the clock %d times for %d changes", n, changes)
	}
}

// The standby of an election polls rarely, and the next owner of a short lock often.
func TestPollsSlowDownWithTheAgeOfTheLease(t *testing.T) {
	c := &testClock{}
	s := newStore(t, c.environment())
	holder, waiter := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	s.MustAcquire(holder, "name")
	s.MustQueue(waiter, "name")
	w := &watch{store: s.Store, set: backend.NewNameSet(), places: make(map[string]places)}
	w.set.SetSession(waiter)
	s.poller.watches[w] = true
	for _, want := range []time.Duration{minPoll, 50 * time.Millisecond, maxPoll, maxPoll} {
		if _, err := w.read(s.Ctx, []string{"name"}); err != nil {
			t.Fatal(err)
		}
		if got := s.poller.interval().Round(time.Millisecond); got != want {
			t.Errorf("after %v, the interval is %v, want %v", c.Now(), got, want)
		}
		c.advance(10 * time.Second)
	}
}

func TestWatchPassesGrantedLease(t *testing.T) {
	testtier.Race(t)
	// The first poll makes the watch read its names again. In real time, that read can see the
	// handover before the poller does, and report only the name.
	synctest.Test(t, func(t *testing.T) { newStore(t, systemEnvironment()).WantGrantedLease() })
}
