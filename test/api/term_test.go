package api_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

// slowClock is a clock that sometimes returns its reading late, as if the goroutine was not scheduled. It makes
// rare interleavings common.
type slowClock struct {
	actor.Clock
	random testseed.Rand
}

func (c slowClock) Now() actor.Instant {
	now := c.Clock.Now()
	if c.random.IntN(3) == 0 {
		time.Sleep(c.random.Duration(500 * time.Microsecond))
	}
	return now
}

// R10: goroutines read a term while its deadline passes and late answers to renewals arrive. After one of them
// has seen the term invalid, none sees it valid.
func TestTermStaysInvalid(t *testing.T) {
	const terms = 100
	random, extended := testseed.New(t.Name()), 0
	for i := range terms {
		// Within the clock's delay of the deadline, an answer races with the readers. Each tenth answer
		// is so early that it must extend the term.
		early := random.Duration(500 * time.Microsecond)
		if i%10 == 0 {
			early = 100 * time.Millisecond
		}
		virtualTime(t, func(t *testing.T, env *testEnv) {
			if raceRenewalWithDeadline(t, env, random, early) {
				extended++
			}
		})
	}
	if extended < terms/10 {
		t.Errorf("only %d extensions in %d terms", extended, terms)
	}
}

// raceRenewalWithDeadline lets all renewals fail, except for one whose answer comes early before the
// deadline. It reports whether that has extended the term.
func raceRenewalWithDeadline(t *testing.T, env *testEnv, random testseed.Rand, early time.Duration) bool {
	env.clock = slowClock{env.clock, random}
	p := env.start()
	l := must(p.Lock(t.Context(), "n"))
	deadline := time.Now().Add(l.Remaining())
	p.store.inject(func(_ context.Context, do func() error) error {
		if time.Until(deadline) >= interval {
			return errUnavailable
		}
		err := do()
		time.Sleep(time.Until(deadline) - early)
		return err
	}, opRenew)

	time.Sleep(time.Until(deadline) - time.Millisecond)
	var seenInvalid atomic.Bool
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() {
			for ; time.Since(deadline) < 3*time.Millisecond; time.Sleep(50 * time.Microsecond) {
				wasInvalid := seenInvalid.Load()
				if !l.Valid() {
					seenInvalid.Store(true)
				} else if wasInvalid {
					t.Errorf("the term is valid again after an answer %v before its deadline", early)
					return
				}
			}
		})
	}
	readers.Wait()
	return !seenInvalid.Load()
}

// sleepClock is the clock of a machine that can sleep. It counts the time asleep; timers do not.
type sleepClock struct {
	awake  actor.Clock
	asleep atomic.Int64
}

func (c *sleepClock) Now() actor.Instant {
	return c.awake.Now().Add(time.Duration(c.asleep.Load()))
}

func (c *sleepClock) sleep(d time.Duration) { c.asleep.Add(int64(d)) }

// R16: the machine sleeps for an hour. Terms are invalid at once, and code that waits for their end is told
// within a second.
func TestMachineSleeps(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		clock := &sleepClock{awake: env.clock}
		env.store = memory.New(memory.WithClock(clock)) // its machine does not sleep
		env.clock = clock
		p := env.start()
		_, term, cancelled := startLeading(t, p, "n")
		l := must(p.Lock(t.Context(), "l"))
		time.Sleep(time.Second / 2) // so that neither a tick nor a renewal is due
		begin := time.Now()
		clock.sleep(time.Hour)
		if term.Valid() || l.Valid() || p.Snapshot().Remaining != 0 {
			t.Errorf("term valid: %v, lock valid: %v, remaining: %v", term.Valid(), l.Valid(), p.Snapshot().Remaining)
		}
		if at := <-cancelled; at.Sub(begin) > time.Second {
			t.Errorf("the task was cancelled after %v", at.Sub(begin))
		}
		<-l.Done()
		if took := time.Since(begin); took > time.Second || l.Reason() != simba.ReasonDeadlinePassed {
			t.Errorf("the lock ended after %v: %v", took, l.Reason())
		}
		// A short sleep does not end a term.
		time.Sleep(time.Minute)
		l = must(p.Lock(t.Context(), "l"))
		clock.sleep(3 * time.Second)
		time.Sleep(time.Minute)
		if !l.Valid() {
			t.Errorf("the lock ended after a short sleep: %v", l.Reason())
		}
	})
}

// A bug of other libraries: the timeout of a renewal is longer than the lease, so one renewal that hangs loses the lease.
func TestRenewalThatHangsLeavesTimeForAnother(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		l := must(p.Lock(t.Context(), "n"))
		n := p.store.count(opRenew)
		p.store.inject(hang, opRenew)
		time.Sleep(2*interval + time.Second) // the renewal after the first interval has hung for a second one
		if renewals := p.store.count(opRenew) - n; renewals != 1 {
			t.Errorf("%d renewals were sent while one hung", renewals)
		}
		p.store.heal()
		time.Sleep(10 * lease)
		if !l.Valid() {
			t.Errorf("the term ended although there was time for another renewal: %v", l.Reason())
		}
	})
}

// Many goroutines read the terms of two processes while the leader changes.
func TestReadingTermsConcurrently(t *testing.T) {
	env := realTime(t)
	a, b := env.start(), env.start()
	ea := must(a.Elect("n", simba.Listener{}))
	eb := must(b.Elect("n", simba.Listener{}))
	valid := func(e *simba.Election) bool { t := e.Term(); return t != nil && t.Valid() }
	defer repeat(8, func() bool {
		// If A's term is valid before and after B is read, it was valid at that moment.
		term := ea.Term()
		if term == nil || !term.Valid() {
			return true
		}
		if valid(eb) && term.Valid() {
			t.Error("both processes lead")
			return false
		}
		ea.Snapshot()
		a.Snapshot()
		return true
	})()
	for i := range 20 {
		e := []*simba.Election{ea, eb}[i%2]
		other := []*simba.Election{eb, ea}[i%2]
		testprocess.Eventually(t, "the next term", func() bool { return valid(ea) || valid(eb) })
		if err := e.StepDown(t.Context(), time.Millisecond); err != nil {
			t.Error(err)
		}
		if valid(e) && e.Term() == other.Term() {
			t.Error("two elections have the same term")
		}
	}
}

// A bug of other libraries: a renewal is answered late, and the client counts the lease from the answer.
func TestDeadlineCountsFromTheRequest(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		const delay = 4 * time.Second
		p := env.start()
		l := must(p.Lock(t.Context(), "n"))
		p.store.inject(delayReply(delay), opRenew)
		time.Sleep(interval + delay)
		synctest.Wait() // for the answer
		if left := l.Remaining(); left != local-delay {
			t.Errorf("%v of %v remain after an answer that took %v", left, local, delay)
		}
		if h := env.holder("n"); l.Remaining() >= h.Remaining {
			t.Errorf("%v remain for the client, but only %v for the store", l.Remaining(), h.Remaining)
		}
	})
}

// A bug of other libraries: a session that holds thousands of leases expires, and the store is overloaded when another client acquires them.
func TestThousandsOfLeasesOfExpiredSession(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		const n = 1100 // more than fit in one call
		a, b := env.start(), env.start()
		name := func(i int) string { return fmt.Sprint("n", i) }
		for i := range n {
			must(a.Elect(name(i), simba.Listener{}))
		}
		synctest.Wait()
		if s := a.Snapshot(); s.Leases != n {
			t.Fatalf("A holds %d leases", s.Leases)
		}
		for i := range n {
			must(b.Elect(name(i), simba.Listener{}))
		}
		synctest.Wait()
		a.store.inject(fail)
		calls := b.store.count(opAcquire)
		time.Sleep(lease + time.Second) // from the last renewal
		synctest.Wait()
		if s := b.Snapshot(); s.Leases != n {
			t.Errorf("B holds %d leases", s.Leases)
		}
		// B polls until then, with one call for each thousand names.
		if calls := b.store.count(opAcquire) - calls; calls > 10*(n/backend.MaxBatch+2) {
			t.Errorf("B made %d calls", calls)
		}
		b.store.inject(delayReply(100*time.Millisecond), opRelease, opClose) // further releases are batched meanwhile
		b.Close(t.Context())
		if calls := b.store.count(opRelease) + b.store.count(opClose); calls > n/backend.MaxBatch+3 {
			t.Errorf("Close made %d calls", calls)
		}
	})
}

// The network drops all packets, and the driver ignores its context.
func TestDeadlineDoesNotDependOnIO(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		_, term, cancelled := startLeading(t, p, "n")
		p.store.inject(p.store.ignoreContext)
		deadline := time.Now().Add(term.Remaining())
		if at := <-cancelled; at != deadline {
			t.Errorf("the task was cancelled %v after the deadline", at.Sub(deadline))
		}
		<-term.Done()
		if s := p.Snapshot(); s.State != simba.StateOpening || s.Remaining != 0 {
			t.Errorf("the session is %v with %v remaining", s.State, s.Remaining)
		}
	})
}

// A bug of other libraries: the store deletes an expired lease together with its token counter, and tokens start again.
func TestTokensGrowAcrossReleaseExpiryAndRestart(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var last uint64
		check := func(l *simba.Lock) {
			t.Helper()
			if l.Token() <= last {
				t.Errorf("token %d after %d", l.Token(), last)
			}
			last = l.Token()
		}
		p := env.start()
		for range 3 {
			l := must(p.Lock(t.Context(), "n"))
			check(l)
			l.Release(t.Context())
		}
		check(must(p.Lock(t.Context(), "n")))
		p.store.inject(fail)
		time.Sleep(2 * lease) // the session and its leases expire
		p.store.heal()
		check(must(p.Lock(t.Context(), "n")))
		p.Close(t.Context())
		check(must(env.start().Lock(t.Context(), "n")))
	})
}

// A bug of other libraries: renewals fail, which is only logged, and the task continues after the deadline.
func TestTermEndsWhenRenewalsFail(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		_, term, cancelled := startLeading(t, p, "n")
		p.store.inject(fail, opRenew, opOpen)
		time.Sleep(interval + time.Second)
		if s := p.Snapshot(); s.State != simba.StateSuspended || !errors.Is(s.LastErr, errUnavailable) || !term.Valid() {
			t.Errorf("after a failure: %v, %v, valid: %v", s.State, s.LastErr, term.Valid())
		}
		within(t, lease, "the cancellation of the task", cancelled)
		<-term.Done()
		if term.Reason() != simba.ReasonDeadlinePassed {
			t.Errorf("reason %v", term.Reason())
		}
		var ended *simba.EndedError
		if err := context.Cause(term.Context()); !errors.As(err, &ended) || ended.Reason != simba.ReasonDeadlinePassed {
			t.Errorf("the cause is %v", err)
		}
	})
}

// A bug of other libraries: one lost renewal ends the term.
func TestTermSurvivesOneLostRenewal(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		for _, f := range []fault{fail, hang, dropReply} {
			p := env.start()
			name := "n" + p.Snapshot().Session
			l := must(p.Lock(t.Context(), name))
			var once atomic.Bool
			p.store.inject(func(ctx context.Context, do func() error) error {
				if once.Swap(true) {
					return do()
				}
				return f(ctx, do)
			}, opRenew)
			time.Sleep(4 * lease)
			if !l.Valid() || !once.Load() {
				t.Errorf("valid: %v (%v); a renewal was lost: %v", l.Valid(), l.Reason(), once.Load())
			}
		}
	})
}

// A bug of other libraries: the client releases the lease before it ends the local term.
func TestTermEndsBeforeTheRelease(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		var terms sync.Map
		p.store.inject(func(_ context.Context, do func() error) error {
			terms.Range(func(k, _ any) bool {
				if term := k.(*simba.Term); term.Valid() || term.Reason() == simba.ReasonNone {
					t.Errorf("the term of %s is valid during its release", term.Name())
				}
				return true
			})
			return do()
		}, opRelease, opClose)
		e, term, _ := startLeading(t, p, "led")
		terms.Store(term, 0)
		e.Stop(t.Context())
		l := must(p.Lock(t.Context(), "locked"))
		terms.Store(l.Term, 0)
		l.Release(t.Context())
		l = must(p.Lock(t.Context(), "closed"))
		terms.Store(l.Term, 0)
		p.Close(t.Context())
		if p.store.count(opRelease) < 2 || p.store.count(opClose) != 1 {
			t.Errorf("%d releases, %d closes", p.store.count(opRelease), p.store.count(opClose))
		}
	})
}

// An operator removes the lease from the store.
func TestRemovedLeaseIsTakenOver(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, b := env.start(), env.start()
		l := must(a.Lock(t.Context(), "n"))
		env.store.Release(t.Context(), l.Session(), leasesOf(l.Term))
		must(b.Lock(t.Context(), "n"))
		within(t, interval+time.Second, "the end of the term", l.Done())
		if l.Reason() != simba.ReasonTakenOver {
			t.Errorf("reason %v", l.Reason())
		}
	})
}
