package lifecycle_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/term"
)

// releaseWait is how long Close waits for the release of a lock.
const releaseWait = 3 * s

func TestPhases(t *testing.T) {
	election := func(drain, takes time.Duration) *resource {
		return &resource{phase: lifecycle.HandOver, drain: drain, takes: takes}
	}
	withLock := func(takes time.Duration) *resource { return &resource{phase: lifecycle.Cancel, takes: takes} }
	for _, tt := range []struct {
		name       string
		elections  []*resource
		function   *resource // may be nil
		firstPhase time.Duration
		cancelled  time.Duration // the function
		released   time.Duration // a lock that the user holds, without the wait for its release
		hangs      bool          // no time is left for that wait
	}{
		{name: "nothing runs"},
		{name: "an election", elections: []*resource{election(0, 2*s)}, released: 2 * s},
		{name: "a function", function: withLock(3 * s), released: 3 * s},
		{name: "an election that hangs", elections: []*resource{election(0, never)}, released: lease, hangs: true},
		{name: "a function that hangs", function: withLock(never), released: lease, hangs: true},
		{
			name: "both", elections: []*resource{election(0, 2*s)}, function: withLock(3 * s),
			firstPhase: interval, cancelled: 2 * s, released: 5 * s,
		},
		{
			name: "both hang", elections: []*resource{election(0, never)}, function: withLock(never),
			firstPhase: interval, cancelled: interval, released: interval + lease, hangs: true,
		},
		{
			name: "a run ends within its drain", elections: []*resource{election(60*s, 30*s)}, function: withLock(s),
			firstPhase: 65 * s, cancelled: 30 * s, released: 31 * s,
		},
		{
			name: "the picture of the manual", elections: []*resource{election(60*s, never)}, function: withLock(never),
			firstPhase: 65 * s, cancelled: 65 * s, released: 80 * s, hangs: true,
		},
		{
			name: "the longest drain counts", elections: []*resource{election(10*s, never), election(60*s, never), election(20*s, never)},
			firstPhase: 60 * s, released: 75 * s, hangs: true,
		},
		{
			name: "the drain of an idle schedule does not count", elections: []*resource{election(60*s, 0), election(0, never)}, function: withLock(never),
			firstPhase: 65 * s, cancelled: interval, released: interval + lease, hangs: true,
		},
		{
			name: "the times count from the end of the last drain", elections: []*resource{election(60*s, 32*s), election(0, never)}, function: withLock(never),
			firstPhase: 65 * s, cancelled: 37 * s, released: 52 * s, hangs: true,
		},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			for _, e := range tt.elections {
				c.add(t.Context(), e)
			}
			if tt.function != nil {
				c.add(t.Context(), tt.function)
			}
			lock := c.lock(t.Context())
			stopped := c.whenDone(c.Stopped)

			c.wantTime("the first phase ends", c.close(0), tt.firstPhase)
			for _, e := range tt.elections {
				c.wantTime("an election is stopped", e.stoppedAt(), 0)
			}
			if tt.function != nil {
				c.wantTime("the function is cancelled", tt.function.stoppedAt(), tt.cancelled)
			}
			c.wantTime("all callers are refused", stopped(), tt.released)
			if !tt.hangs {
				tt.released += releaseWait
			}
			c.wantTime("the lock is released", lock.stoppedAt(), tt.released)
		})
	}
}

func TestWaitingCallsStopBeforeHolders(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		const each = 20
		order := make(chan bool, 2*each)
		for i := range 2 * each {
			waits := i%2 == 0
			c.add(t.Context(), &resource{waits: waits, onStop: func() { order <- waits }})
		}
		c.close(0)
		for i := range 2 * each {
			if waits := <-order; waits != (i < each) {
				t.Fatalf("call %d to stop waits: %v", i, waits)
			}
		}
	})
}

func TestCallOfAFunctionIsLeftToIt(t *testing.T) {
	for _, tt := range []struct {
		name          string
		cleanup, want time.Duration
	}{
		{"the function leaves it behind", 3 * s, 23 * s},
		{"the function hangs", never, 20*s + lease},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			j := c.startJob(20*s, tt.cleanup)
			inner := c.add(j.run, &resource{phase: lifecycle.Cancel, takes: s})
			c.close(0)
			c.wantTime("the call is stopped", inner.stoppedAt(), tt.want)
		})
	}
}

func TestCloseWaitsForACallThatIsLeftBehind(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		j := c.startJob(0, 3*s)
		c.add(j.run, &resource{phase: lifecycle.Cancel, takes: 2 * s})
		lock := c.lock(t.Context())
		c.close(0)
		c.wantTime("the lock is released", lock.stoppedAt(), 5*s+releaseWait)
	})
}

// The run outlasts the first phase here, because its cancellation comes late.
func TestCallOfAWorkerStopsWithItsRun(t *testing.T) {
	for _, tt := range []struct {
		name              string
		acquires          bool
		stopped, finished time.Duration
	}{
		{name: "a function", stopped: 8 * s, finished: 14 * s},
		{name: "a call of Lock that succeeds meanwhile", acquires: true, stopped: 10*s + releaseWait, finished: 10 * s},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			j := c.startJob(s, 9*s)
			j.onStop = func() { time.AfterFunc(8*s, func() { j.cancel(task.ErrHandover) }) }
			call := c.add(j.context(), &resource{phase: lifecycle.Cancel, takes: 6 * s})
			finished := c.whenDone(c.Stopped)
			c.close(0)
			if c.sleepUntil(7 * s); tt.acquires {
				c.mu.Lock()
				call.phase = lifecycle.Release
				c.mu.Unlock()
			}
			c.wantTime("the call is stopped", call.stoppedAt(), tt.stopped)
			c.wantTime("the second phase ends", finished(), tt.finished)
		})
	}
}

func TestEndAllReportsWorkThatEndsLate(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		c.add(t.Context(), &resource{takes: 40 * s})
		c.mu.Lock()
		c.BeginClosing(lease, time.Time{})
		c.mu.Unlock()
		ended := c.EndAll()
		c.wantTime("EndAll returns", time.Since(c.began), lease)
		<-ended
		c.wantTime("the channel is closed", time.Since(c.began), 40*s)
	})
}

func TestRemainingCountsDownToTheEndOfClose(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		long, short := c.newTerm(never), c.newTerm(10*s)
		c.add(t.Context(), &resource{drain: 60 * s, takes: 30 * s})
		hung := c.startJob(0, never)
		want := func(at time.Duration, of *term.Term, want time.Duration) {
			t.Helper()
			c.sleepUntil(at)
			if got := c.Remaining(of); got != want {
				t.Errorf("at %v: %v remain, want %v", at, got, want)
			}
		}
		want(0, long, never)
		c.close(0)
		want(0, long, 60*s+lease)
		want(0, short, 10*s)
		want(20*s, short, 0)
		want(30*s, long, lease) // the drain has ended early

		c.sleepUntil(40 * s)
		c.add(hung.run, &resource{drain: 5 * s, takes: never})
		want(40*s, long, 20*s+lease) // a new drain
		want(80*s, long, time.Nanosecond)
	})
}

func TestAwaitUnlessStuck(t *testing.T) {
	const limit = 60 * s
	for _, tt := range []struct {
		name  string
		done  time.Duration
		stuck []int // the seconds in which it is
		want  time.Duration
	}{
		{name: "done", done: 2500 * time.Millisecond, want: 2500 * time.Millisecond},
		{name: "not done", done: never, want: limit},
		{name: "stuck", done: never, stuck: seconds(3, 99), want: 3*s + lease},
		{name: "stuck near the limit", done: never, stuck: seconds(50, 99), want: limit},
		{name: "stuck twice", done: never, stuck: append(seconds(0, 10), seconds(20, 99)...), want: 20*s + lease},
		{name: "stuck, and then done", done: 9 * s, stuck: seconds(0, 99), want: 9 * s},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			c.close(0)
			done, cancel := context.WithTimeout(context.Background(), tt.done)
			defer cancel()
			isStuck := func() (time.Duration, bool) { return lease, slices.Contains(tt.stuck, int(time.Since(c.began)/s)) }
			if got := c.AwaitUnlessStuck(done.Done(), c.began.Add(limit), isStuck); got != (tt.done < never) {
				t.Errorf("the result is %v", got)
			}
			c.wantTime("it returns", time.Since(c.began), tt.want)
		})
	}
}

func seconds(from, to int) (all []int) {
	for second := from; second <= to; second++ {
		all = append(all, second)
	}
	return all
}

// A run has a default drain of a minute, and uses all of it.
func TestDefaultDrainDelaysOnlyTheCallsOfFunctions(t *testing.T) {
	call := func(c *client, ctx context.Context) *resource {
		return c.add(ctx, &resource{phase: lifecycle.Cancel, isShort: true})
	}
	for _, tt := range []struct {
		name    string
		start   func(c *client) *resource
		stopped time.Duration
	}{
		{"an unrelated call", func(c *client) *resource { return call(c, context.Background()) }, 0},
		{"beside a drain that the program has asked for", func(c *client) *resource {
			c.startJob(20*s, 0)
			return call(c, context.Background())
		}, 20 * s},
		{"beside a task that hangs", func(c *client) *resource {
			c.startJob(0, never)
			return call(c, context.Background())
		}, interval},
		{"a call on the goroutine of a function", func(c *client) *resource {
			_, leave := c.callers.Enter(context.Background())
			defer leave()
			return call(c, context.Background())
		}, 60 * s},
		{"a call that a function has left behind", func(c *client) *resource {
			ctx, cancel := context.WithCancel(context.Background())
			defer cancel()
			f := c.NewFunction(ctx, nil)
			defer f.End()
			_, leave := c.callers.Enter(context.Background())
			defer leave()
			return call(c, f)
		}, 0},
		{"a lock that the program holds", func(c *client) *resource { return c.lock(context.Background()) }, 60*s + releaseWait},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			c.add(context.Background(), &resource{phase: lifecycle.HandOver, drain: 60 * s, takes: 60 * s, byDefault: true})
			r := tt.start(c)
			c.close(0)
			c.wantTime("it is stopped", r.stoppedAt(), tt.stopped)
		})
	}
}
