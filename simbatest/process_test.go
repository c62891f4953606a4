package simbatest_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/simbatest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// worker is a task that notes its term, and when and why its context ended.
type worker struct {
	term  *simba.Term
	cause error
	ended time.Time
}

func (w *worker) run(ctx context.Context, t *simba.Term) error {
	w.term = t
	<-ctx.Done()
	w.cause, w.ended = context.Cause(ctx), time.Now()
	return nil
}

func (w *worker) reason() simba.Reason {
	var ended *simba.EndedError
	if errors.As(w.cause, &ended) {
		return ended.Reason
	}
	return simba.ReasonNone
}

// twoWorkers starts a process that leads, and one that waits.
func twoWorkers(t *testing.T) (c *simbatest.Cluster, a, b *simbatest.Process, atA, atB *worker) {
	c = simbatest.New(t)
	a, b = c.Start("a"), c.Start("b")
	atA, atB = &worker{}, &worker{}
	for _, start := range []struct {
		process *simbatest.Process
		worker  *worker
	}{{a, atA}, {b, atB}} {
		if _, err := start.process.Run("report", start.worker.run); err != nil {
			t.Fatal(err)
		}
		a.AwaitTerm("report")
	}
	return c, a, b, atA, atB
}

func TestCrash(t *testing.T) {
	testtier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		_, a, b, atA, atB := twoWorkers(t)
		time.Sleep(time.Minute)
		crashed := time.Now()
		a.Crash()
		if atA.term.Valid() || atA.reason() != simba.ReasonDeadlinePassed {
			t.Errorf("after the crash: valid %v, cause %v", atA.term.Valid(), atA.cause)
		}
		if took := time.Since(crashed); took > time.Millisecond {
			t.Errorf("the crash took %v", took)
		}
		if _, err := a.TryLock(t.Context(), "x"); !errors.Is(err, simba.ErrClosed) {
			t.Errorf("a call after the crash: %v", err)
		}
		b.AwaitTerm("report")
		if atB.term.Token() <= atA.term.Token() {
			t.Errorf("the token is %d, the one before was %d", atB.term.Token(), atA.term.Token())
		}
		if after := time.Since(crashed); after < simba.DefaultLease*2/3-time.Second || after > simba.DefaultLease+time.Second {
			t.Errorf("b leads %v after the crash", after)
		}
	})
}

// A function that continues to work after the crash is waited for.
func TestCrashWaitsForFunctions(t *testing.T) {
	testtier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		a := simbatest.New(t).Start("a")
		returned := false
		if _, err := a.Run("report", func(ctx context.Context, _ *simba.Term) error {
			<-ctx.Done()
			time.Sleep(3 * time.Second)
			returned = true
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		a.AwaitTerm("report")
		a.Crash()
		if !returned {
			t.Error("Crash returned before the function")
		}
	})
}

// A fault can be injected at a certain step of the code under test.
func TestCrashWithinFunction(t *testing.T) {
	testtier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		c := simbatest.New(t)
		a, b := c.Start("a"), c.Start("b")
		err := a.Lead(t.Context(), "report", func(ctx context.Context, term *simba.Term) error {
			a.Crash()
			if ctx.Err() == nil || term.Valid() {
				t.Errorf("after the crash: context %v, valid %v", ctx.Err(), term.Valid())
			}
			return nil
		})
		if !errors.Is(err, simba.ErrClosed) {
			t.Errorf("Lead returned %v", err)
		}
		if _, err := b.TryLock(t.Context(), "report"); !errors.Is(err, simba.ErrNotAcquired) {
			t.Errorf("the lease of a crashed process: %v", err)
		}
	})
}

func TestDisconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b, atA, atB := twoWorkers(t)
		a.Disconnect()
		if !atA.term.Valid() || atA.cause != nil {
			t.Error("the term ended at once")
		}
		b.AwaitTerm("report")
		if atA.term.Valid() || atA.reason() != simba.ReasonDeadlinePassed {
			t.Errorf("valid %v, cause %v", atA.term.Valid(), atA.cause)
		}
		a.Reconnect()
		b.Disconnect()
		first := atA.term
		a.AwaitTerm("report")
		if atA.term == first || atA.term.Token() <= atB.term.Token() {
			t.Error("a does not have a new term")
		}
	})
}

// A short interruption does no harm.
func TestReconnectInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, _, atA, _ := twoWorkers(t)
		a.Disconnect()
		time.Sleep(simba.DefaultLease / 2)
		a.Reconnect()
		time.Sleep(time.Hour)
		synctest.Wait()
		if !atA.term.Valid() || atA.cause != nil {
			t.Errorf("the term has ended: %v", atA.cause)
		}
	})
}

func TestPause(t *testing.T) {
	testtier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		_, a, b, atA, atB := twoWorkers(t)
		a.Pause()
		b.AwaitTerm("report")
		time.Sleep(time.Hour)
		synctest.Wait()
		if !atA.term.Valid() || atA.cause != nil {
			t.Errorf("the paused process noticed that its term is over: %v", atA.cause)
		}
		a.Resume()
		if atA.term.Valid() {
			t.Error("the term is valid after Resume")
		}
		synctest.Wait()
		if atA.reason() != simba.ReasonDeadlinePassed {
			t.Errorf("after Resume: the cause is %v", atA.cause)
		}
		if !atB.term.Valid() {
			t.Error("b has lost its term")
		}
	})
}

func TestShortPause(t *testing.T) {
	testtier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		_, a, _, atA, _ := twoWorkers(t)
		a.Pause()
		a.Pause() // has no effect
		time.Sleep(simba.DefaultLease / 2)
		a.Resume()
		time.Sleep(time.Hour)
		synctest.Wait()
		if !atA.term.Valid() || atA.cause != nil {
			t.Errorf("the term has ended: %v", atA.cause)
		}
	})
}

// A process that is paused right before its deadline must not use the computer's time.
func TestPauseBeforeTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b, atA, _ := twoWorkers(t)
		a.Disconnect()
		time.Sleep(atA.term.Remaining() - 10*time.Nanosecond)
		a.Pause()
		b.AwaitTerm("report")
		time.Sleep(time.Hour)
	})
}

func TestRemoveLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b, atA, atB := twoWorkers(t)
		c.RemoveLease("report")
		b.AwaitTerm("report")
		if !atA.term.Valid() || !atB.term.Valid() {
			t.Error("want both terms to be valid until the next renewal of a")
		}
		time.Sleep(simba.DefaultLease / 3)
		synctest.Wait()
		if atA.term.Valid() || atA.reason() != simba.ReasonTakenOver || a.Snapshot().Elections[0].Token != 0 {
			t.Errorf("valid %v, cause %v", atA.term.Valid(), atA.cause)
		}
	})
}

// A process can be started again under its old name. It waits for the lease of its first life.
func TestRestartAfterCrash(t *testing.T) {
	testtier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		c := simbatest.New(t)
		a := c.Start("a", simba.WithLease(time.Minute))
		if _, err := a.Lock(t.Context(), "x"); err != nil {
			t.Fatal(err)
		}
		a.Crash()
		a = c.Start("a")
		start := time.Now()
		if _, err := a.Lock(t.Context(), "x"); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(start); waited < 59*time.Second || waited > 61*time.Second {
			t.Errorf("got the lock after %v", waited)
		}
	})
}

// A process that cannot reach the store does not hear that it has got the lease from the queue.
func TestDisconnectedWhileWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simbatest.New(t)
		a, b := c.Start("a"), c.Start("b")
		l, err := a.Lock(t.Context(), "x")
		if err != nil {
			t.Fatal(err)
		}
		locked := make(chan time.Time)
		go func() {
			if _, err := b.Lock(t.Context(), "x"); err != nil {
				t.Error(err)
			}
			locked <- time.Now()
		}()
		time.Sleep(time.Second)
		b.Disconnect()
		if err := l.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		reconnected := time.Now()
		b.Reconnect()
		if at := <-locked; at.Before(reconnected) {
			t.Errorf("b got the lock %v before it was connected again", reconnected.Sub(at))
		}
	})
}

// When the test ends, no process takes over from another one that is closed first.
func TestEndOfTest(t *testing.T) {
	terms := 0
	synctest.Test(t, func(t *testing.T) {
		c := simbatest.New(t)
		waits, leads := c.Start("waits"), c.Start("leads") // the process that was started last is closed first
		for _, p := range []*simbatest.Process{leads, waits} {
			if _, err := p.Run("report", func(ctx context.Context, _ *simba.Term) error {
				terms++
				<-ctx.Done()
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			leads.AwaitTerm("report")
		}
	})
	if terms != 1 {
		t.Errorf("%d terms, want 1", terms)
	}
}

// failingT records the errors of a test that should fail.
type failingT struct {
	testing.TB
	errors []string
}

func (t *failingT) Fatal(args ...any) {
	t.errors = append(t.errors, fmt.Sprint(args...))
	runtime.Goexit()
}

func (t *failingT) Fatalf(format string, args ...any) { t.Fatal(fmt.Sprintf(format, args...)) }
func (t *failingT) Errorf(format string, args ...any) {
	t.errors = append(t.errors, fmt.Sprintf(format, args...))
}

func TestFailures(t *testing.T) {
	check := func(t *testing.T, f func(t testing.TB), want string) {
		t.Helper()
		failing := &failingT{TB: t}
		var done sync.WaitGroup
		done.Go(func() { f(failing) })
		done.Wait()
		if got := strings.Join(failing.errors, "; "); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	check(t, func(t testing.TB) { simbatest.New(t) },
		"simbatest: New was called outside of testing/synctest.Test, so the test would have to wait for leases in real time")
	synctest.Test(t, func(t *testing.T) {
		check(t, func(t testing.TB) { simbatest.New(t).Start("") }, "simba: invalid parameters: the label has 0 bytes; it must have 1 to 256")
		check(t, func(t testing.TB) {
			c := simbatest.New(t)
			if _, err := c.Start("a").Lock(t.Context(), "report"); err != nil {
				t.Fatal(err)
			}
			c.Start("b").AwaitTerm("report")
		}, `simbatest: process b does not lead "report" after 1h0m0s: the lease is held by a`)
		check(t, func(t testing.TB) {
			a := simbatest.New(t).Start("a")
			a.Crash()
			a.AwaitTerm("report")
		}, `simbatest: process a cannot lead "report": it has crashed, or its client was closed`)
		check(t, func(t testing.TB) {
			a := simbatest.New(t).Start("a")
			if _, err := a.Run("report", func(context.Context, *simba.Term) error {
				time.Sleep(2 * time.Hour)
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			a.AwaitTerm("report")
			a.Crash()
			time.Sleep(time.Hour) // until the function has returned
		}, "simbatest: functions of process a still run 1h0m0s after its crash; they must return when their context is done")
	})
}
