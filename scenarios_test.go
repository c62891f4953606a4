package simba_test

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
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
)

// Each test of this file is about a situation in which users of other lease libraries have had problems. A comment
// that begins with "Bug:" describes what such a library does wrong, and the test checks that Simba does not.

// Bug: the store hangs, and the task continues for longer than the lease.
func TestTaskIsCancelledAtDeadlineWhileStoreHangs(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		_, term, cancelled := startLeading(t, p, "n")
		p.store.inject(hang)
		deadline := time.Now().Add(term.Remaining())
		if at := <-cancelled; at.After(deadline) {
			t.Errorf("the task was cancelled %v after the deadline", at.Sub(deadline))
		}
		if term.Valid() || term.Reason() != simba.ReasonDeadlinePassed {
			t.Errorf("valid %v, reason %v", term.Valid(), term.Reason())
		}
		if n := p.store.count(opRelease); n != 0 {
			t.Errorf("a lost lease was released %d times", n)
		}
	})
}

// The store hangs, and the leader wants to stop.
func TestStopWhileTheStoreHangs(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		e, term, cancelled := startLeading(t, p, "n")
		var valid atomic.Bool
		p.store.inject(func(ctx context.Context, do func() error) error {
			valid.Store(valid.Load() || term.Valid())
			return hang(ctx, do)
		}, opRelease)
		p.store.inject(hang, opRenew)
		begin := time.Now()
		deadline := begin.Add(term.Remaining())
		stopped := async(func() error { return e.Stop(t.Context()) })
		if at := <-cancelled; at != begin {
			t.Errorf("the task was cancelled after %v", at.Sub(begin))
		}
		if err := <-stopped; err != nil {
			t.Error(err)
		}
		// The client retries the release until the lease has expired.
		if now := time.Now(); now.After(deadline) {
			t.Errorf("Stop took until %v after the deadline", now.Sub(deadline))
		}
		if p.store.count(opRelease) == 0 || valid.Load() {
			t.Errorf("%d releases; the term was valid during a release: %v", p.store.count(opRelease), valid.Load())
		}
		if term.Reason() != simba.ReasonStopped {
			t.Errorf("reason %v", term.Reason())
		}
	})
}

// Bug: A loses its connection and B acquires the lease. Then A's release arrives and frees B's lease.
func TestLateReleaseDoesNotFreeLeaseOfNextHolder(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, b := env.start(), env.start()
		la := must(a.Lock(t.Context(), "n"))
		arrived := make(chan error, 1)
		a.store.inject(hang, opRenew)
		a.store.inject(func(ctx context.Context, _ func() error) error {
			time.Sleep(2 * lease) // in a queue, until long after A has given up
			err := env.store.Release(context.Background(), la.Session(), leasesOf(la.Term))
			select {
			case arrived <- err:
			default: // the release was sent more than once
			}
			return errUnavailable
		}, opRelease)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := la.Release(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Release returned %v", err)
		}
		lb := must(b.Lock(t.Context(), "n"))
		if err := <-arrived; err != nil {
			t.Error(err)
		}
		if h := env.holder("n"); !lb.Valid() || h.Token != lb.Token() {
			t.Errorf("B's lock is valid: %v; the holder is %+v", lb.Valid(), h)
		}
		if lb.Token() <= la.Token() {
			t.Errorf("token %d after %d", lb.Token(), la.Token())
		}
	})
}

// Bug: a copy of a release arrives when the same session has acquired the name again, and frees the new lease.
func TestRepeatedReleaseDoesNotFreeLeaseOfNextTerm(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		first := must(p.Lock(t.Context(), "n"))
		first.Release(t.Context())
		second := must(p.Lock(t.Context(), "n"))
		if err := env.store.Release(t.Context(), first.Session(), leasesOf(first.Term)); err != nil {
			t.Error(err)
		}
		if h := env.holder("n"); h.Token != second.Token() || first.Session() != second.Session() {
			t.Errorf("%+v, want token %d", h, second.Token())
		}
		time.Sleep(lease)
		if !second.Valid() {
			t.Errorf("the second term has ended: %v", second.Reason())
		}
	})
}

// Bug: the timeout of a renewal is longer than the lease, so one renewal that hangs loses the lease.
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

// Bug: the leader stops, and its lease is free while its task still finishes its work.
func TestNextLeaderWaitsForTheTask(t *testing.T) {
	for _, how := range []string{"Stop", "StepDown", "Close", "Lead"} {
		t.Run(how, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				a, b := env.start(), env.start()
				const cleanup = 3 * time.Second
				began := make(chan struct{})
				var finished atomic.Bool
				task := func(ctx context.Context, term *simba.Term) error {
					close(began)
					<-ctx.Done()
					if !errors.Is(context.Cause(ctx), simba.ErrHandover) {
						t.Errorf("the cause is %v", context.Cause(ctx))
					}
					time.Sleep(cleanup)
					if err := term.EnsureValid(0); err != nil {
						t.Errorf("during the cleanup: %v", err)
					}
					finished.Store(true)
					return nil
				}
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var e *simba.Election
				if how == "Lead" {
					done := async(func() error { return a.Lead(ctx, "n", task) })
					defer func() {
						if err := <-done; err != nil {
							t.Error(err)
						}
					}()
				} else {
					e = must(a.Run("n", task))
				}
				<-began
				begin := time.Now()
				lb := async(func() *simba.Lock { return must(b.Lock(t.Context(), "n")) })
				switch how {
				case "Stop":
					e.Stop(ctx)
				case "StepDown":
					e.StepDown(ctx, time.Hour)
				case "Close":
					a.Close(ctx)
				case "Lead":
					cancel()
				}
				<-lb
				if took := time.Since(begin); !finished.Load() || took != cleanup {
					t.Errorf("the next leader acquired the lock after %v; the task had finished: %v", took, finished.Load())
				}
			})
		})
	}
}

// A task that ignores its context loses the lease at the deadline that the term had when the handover began, although
// renewals continue.
func TestTaskThatIgnoresItsContextLosesTheLease(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, b := env.start(), env.start()
		began, release := make(chan *simba.Term), make(chan struct{})
		e := must(a.Run("n", func(_ context.Context, term *simba.Term) error {
			began <- term
			<-release
			return nil
		}))
		term := <-began
		time.Sleep(interval + time.Second) // one renewal
		begin, left := time.Now(), term.Remaining()
		if err := e.Stop(t.Context()); err != nil {
			t.Error(err)
		}
		if took := time.Since(begin); took != left {
			t.Errorf("Stop took %v, and %v of the term were left", took, left)
		}
		must(b.TryLock(t.Context(), "n"))
		select {
		case <-e.Done():
			t.Error("the election is done, although its task still runs")
		default:
		}
		time.Sleep(time.Second)
		close(release)
		<-e.Done()
		if eventsOf[observe.HandoverTimedOut](a.events) == nil || eventsOf[observe.TaskOverrunning](a.events) == nil {
			t.Error("there is no event about the task that overran")
		}
	})
}

// Bug: OnRevoked is called for a process that has never led.
func TestNoOnRevokedWithoutOnElected(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, b := env.start(), env.start()
		must(a.Lock(t.Context(), "n"))
		elected := func(context.Context, *simba.Term) { t.Error("OnElected was called") }
		e := must(b.Elect("n", simba.Listener{
			OnElected: elected,
			OnRevoked: func(context.Context, *simba.Term, simba.Reason) { t.Error("OnRevoked was called") },
		}))
		time.Sleep(10 * lease)
		if err := e.Stop(t.Context()); err != nil {
			t.Error(err)
		}
		must(b.Elect("n", simba.Listener{OnElected: elected}))
		time.Sleep(lease)
		b.Close(t.Context())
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
		eventually(t, "the next term", func() bool { return valid(ea) || valid(eb) })
		if err := e.StepDown(t.Context(), time.Millisecond); err != nil {
			t.Error(err)
		}
		if valid(e) && e.Term() == other.Term() {
			t.Error("two elections have the same term")
		}
	}
}

// Bug: the program exits before the release is sent, and the next leader waits for a lease duration.
func TestCloseWaitsForReleases(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, b := env.start(), env.start()
		startLeading(t, a, "led")
		must(a.Lock(t.Context(), "locked"))
		must(a.Elect("elected", simba.Listener{}))
		synctest.Wait()
		a.store.inject(delayReply(time.Second), opRelease, opClose)
		if err := a.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"led", "locked", "elected"} {
			if h := env.holder(name); h.Held {
				t.Errorf("after Close: %+v", h)
			}
			must(b.TryLock(t.Context(), name))
		}
	})
}

// Bug: a renewal is answered late, and the client counts the lease from the answer.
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

// Bug: a session that holds thousands of leases expires, and the store is overloaded when another client acquires them.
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

// Bug: a client loses a lock, and cannot acquire it again because its old session still holds the lease.
func TestLockAgainAfterLosingIt(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		first := must(p.Lock(t.Context(), "n"))
		p.store.inject(expire, opRenew)
		<-first.Done()
		p.store.heal()
		if first.Reason() != simba.ReasonSessionExpired {
			t.Errorf("reason %v", first.Reason())
		}
		// At the store the old session has not expired.
		second := must(p.Lock(t.Context(), "n"))
		if second.Token() <= first.Token() || first.Valid() || !second.Valid() {
			t.Errorf("first %d %v, second %d %v", first.Token(), first.Valid(), second.Token(), second.Valid())
		}
		// A late release of the first lock does not affect the second.
		if err := first.Release(t.Context()); err != nil || !second.Valid() || env.holder("n").Token != second.Token() {
			t.Errorf("Release returned %v; the second lock is valid: %v; the holder is %+v", err, second.Valid(), env.holder("n"))
		}
	})
}

// Bug: clients that wait for a lock notice a release only at their next poll.
func TestReleaseWakesWaitingClients(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		const clients, rounds = 5, 20
		var all sync.WaitGroup
		begin := time.Now()
		for range clients {
			p := env.start()
			all.Go(func() {
				for range rounds {
					must(p.Lock(t.Context(), "n")).Release(t.Context())
				}
			})
		}
		all.Wait()
		if took := time.Since(begin); took > time.Millisecond {
			t.Errorf("%d locks that were released at once took %v", clients*rounds, took)
		}
	})
}

// Bug: two processes are configured with the same id, and both acquire the lock.
func TestTwoProcessesWithSameLabel(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, b := env.start(simba.WithLabel("same")), env.start(simba.WithLabel("same"))
		l := must(a.Lock(t.Context(), "n"))
		_, err := b.TryLock(t.Context(), "n")
		var held *simba.HeldError
		if !errors.As(err, &held) || held.Holder.Label != "same" || held.Holder.Token != l.Token() {
			t.Errorf("the second process got %v", err)
		}
		if a.Snapshot().Session == b.Snapshot().Session {
			t.Error("both have the same session")
		}
	})
}

// Bug: the store deletes an expired lease together with its token counter, and tokens start again.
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

// Bug: renewals fail, which is only logged, and the task continues after the deadline.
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

// Bug: one lost renewal ends the term.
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

// Bug: each lock has its own renewal, and the renewals of many locks take longer than the lease.
func TestOneRenewalPerIntervalForManyLocks(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		const n, intervals = 10_000, 100
		var locks []*simba.Lock
		for i := range n {
			locks = append(locks, must(p.Lock(t.Context(), fmt.Sprint("n", i))))
		}
		p.store.inject(delayReply(time.Second))
		before := p.store.count(opRenew)
		time.Sleep(intervals * interval)
		calls := p.store.count(opRenew) - before
		t.Logf("%d renewals kept %d locks for %d intervals of %v", calls, n, intervals, interval)
		if calls > intervals+1 {
			t.Errorf("%d renewals in %d intervals", calls, intervals)
		}
		for _, l := range locks {
			if !l.Valid() {
				t.Fatalf("the lock %s has ended: %v", l.Name(), l.Reason())
			}
		}
	})
}

// Bug: the lease is as long as the renew interval, so a healthy leader loses its term again and again.
func TestLeaseThatCannotBeRenewedInTimeIsRefused(t *testing.T) {
	env := realTime(t)
	_, err := simba.Open(t.Context(), env.store, simba.WithLease(10*time.Second), simba.WithRenewInterval(10*time.Second))
	var params *simba.ParamsError
	if !errors.As(err, &params) {
		t.Fatalf("Open returned %v", err)
	}
}

// Bug: the client releases the lease before it ends the local term.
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

// Bug: close hangs because the session is lost at the same time.
func TestCloseWhileSessionIsLost(t *testing.T) {
	for _, f := range []fault{expire, fail, hang, dropReply} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			for offset := range 40 {
				p := env.start()
				startLeading(t, p, fmt.Sprint("n", offset))
				p.store.inject(f)
				time.Sleep(time.Duration(offset) * lease / 30)
				begin := time.Now()
				if err := p.Close(t.Context()); err != nil {
					t.Fatal(err)
				}
				if took := time.Since(begin); took > lease {
					t.Errorf("Close took %v", took)
				}
			}
		})
	}
}

// Bug: the client closes without calling OnRevoked.
func TestCloseCallsOnRevoked(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		var calls textLog
		must(p.Elect("n", simba.Listener{
			OnElected: func(context.Context, *simba.Term) { time.Sleep(2 * lease); calls.add("elected") },
			OnRevoked: func(_ context.Context, _ *simba.Term, r simba.Reason) { time.Sleep(lease); calls.add(r.String()) },
		}))
		time.Sleep(time.Second)
		if err := p.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if calls.String() != "elected STOPPED" {
			t.Errorf("callbacks before Close returned: %s", &calls)
		}
	})
}

// Bug: the client stops renewing when it holds no lock, and does not renew the next lock.
func TestLockAfterIdleTimeIsRenewed(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		must(p.Lock(t.Context(), "n")).Release(t.Context())
		time.Sleep(time.Hour)
		l := must(p.Lock(t.Context(), "n"))
		time.Sleep(time.Hour)
		if !l.Valid() || env.holder("n").Token != l.Token() {
			t.Errorf("valid %v (%v), %+v", l.Valid(), l.Reason(), env.holder("n"))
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
