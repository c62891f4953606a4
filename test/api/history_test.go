package api_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/schedule/jobs"
)

// history opens a client. want checks the types of its events since the last call, of which it
// considers only the given ones.
func (env *testEnv) history(types string) (c *simba.Client, log *eventLog, want func(after, events string)) {
	log, seen := &eventLog{wait: env.wait}, 0
	return env.openDirectly(simba.WithEvents(log.add)), log, func(after, events string) {
		env.t.Helper()
		var got []string
		for _, r := range log.all()[seen:] {
			name := strings.TrimPrefix(fmt.Sprintf("%T", r.Event), "observe.")
			if seen++; slices.Contains(strings.Fields(types), name) {
				got = append(got, name)
			}
		}
		if strings.Join(got, " ") != events {
			env.t.Errorf("after %s, the events are %q, want %q", after, got, events)
		}
	}
}

func TestEachRequestOfAnOperatorHasOneEvent(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		ctx := t.Context()
		c, log, want := env.history("JobPaused JobResumed RunRequested StepDownRequested RequestsFailed")
		o := jobs.New(env.store, simba.WithClock(env.clock), simba.WithLabel("alice"), simba.WithLogger(discardLogs))
		must(c.Schedule("report", simba.Rate(time.Hour), noTask))
		must(o.Run(ctx, "report", jobs.RunOptions{Wait: true}))
		want("a requested run", "RunRequested")
		must(o.Pause(ctx, "report", jobs.PauseOptions{Reason: "repair"}))
		want("a pause", "JobPaused")
		must(o.Pause(ctx, "report", jobs.PauseOptions{For: time.Minute}))
		want("a second pause", "")
		time.Sleep(2 * time.Minute)
		want("the end of the pause", "JobResumed")
		must(o.StepDown(ctx, "report", jobs.StepDownOptions{Cooldown: time.Second}))
		time.Sleep(lease)
		want("a step-down", "StepDownRequested")
		paused, stepDown := eventsOf[observe.JobPaused](log)[0], eventsOf[observe.StepDownRequested](log)[0]
		if paused.By != "alice" || paused.Reason != "repair" || stepDown.By != "alice" || stepDown.Cooldown != time.Second || stepDown.Token != paused.Token {
			t.Errorf("got %+v and %+v", paused, stepDown)
		}
	})
}

func TestGroupReportsEachObstacleOnce(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		ctx, other := t.Context(), env.openDirectly()
		c, _, want := env.history("GroupBlocked GroupUnblocked")
		task := func(context.Context, int, *simba.Term) error { return nil }
		settle := func() { time.Sleep(6 * lease) }

		stranger := must(other.Lock(ctx, "g:1"))
		g := must(c.Share("g", 2, task))
		settle()
		if want("a lock of a partition", "GroupBlocked"); !strings.Contains(fmt.Sprint(g.Snapshot().LastErr), `"g:1"`) {
			t.Errorf("the snapshot has the error %v, want the name of the lock", g.Snapshot().LastErr)
		}
		stranger.Release(ctx)
		settle()
		if want("its release", "GroupUnblocked"); g.Snapshot().LastErr != nil {
			t.Errorf("the snapshot still has the error %v", g.Snapshot().LastErr)
		}
		second := must(c.Share("g", 2, task, simba.MaxPartitions(1)))
		if settle(); !strings.Contains(fmt.Sprint(second.Snapshot().LastErr), "already shares") {
			t.Errorf("a second member of the client has the error %v", second.Snapshot().LastErr)
		}
		g.Leave(ctx)
		settle()
		want("the loss of room", "GroupBlocked")
		must(other.Share("g", 2, task))
		settle()
		want("a new member", "GroupUnblocked")
	})
}

// A call that gives up says why it has waited, and a try does not wait behind the callers that do.
func TestRefusedPermitsNameTheHolder(t *testing.T) {
	type acquire func(context.Context, *simba.Client) error
	permit := func(ctx context.Context, c *simba.Client) error { return errorOnly(c.Semaphore("a", 1).Acquire(ctx)) }
	read := func(ctx context.Context, c *simba.Client) error { return errorOnly(c.RWLock("a").RLock(ctx)) }
	write := func(ctx context.Context, c *simba.Client) error { return errorOnly(c.RWLock("a").Lock(ctx)) }
	tryPermit := func(ctx context.Context, c *simba.Client) error {
		return errorOnly(c.Semaphore("a", 1).TryAcquire(ctx))
	}
	unordered := func(ctx context.Context, c *simba.Client) error {
		return errorOnly(c.Semaphore("a", 1).Unordered().Acquire(ctx))
	}
	tryUnordered := func(ctx context.Context, c *simba.Client) error {
		return errorOnly(c.Semaphore("a", 1).Unordered().TryAcquire(ctx))
	}
	tryRead := func(ctx context.Context, c *simba.Client) error { return errorOnly(c.RWLock("a").TryRLock(ctx)) }
	tryWrite := func(ctx context.Context, c *simba.Client) error { return errorOnly(c.RWLock("a").TryLock(ctx)) }
	for name, c := range map[string]struct{ hold, wait, try acquire }{
		"permit": {permit, permit, tryPermit}, "writer after reader": {read, write, tryWrite}, "reader after writer": {write, read, tryRead},
		"unordered": {unordered, unordered, tryUnordered}, "unordered after plain": {permit, unordered, tryUnordered},
		"plain after unordered": {unordered, permit, tryPermit},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				must(0, c.hold(t.Context(), env.openDirectly(simba.WithLabel("holder"))))
				ctx, cancel := context.WithTimeout(t.Context(), lease)
				defer cancel()
				waiting := env.openDirectly()
				waiter := async(func() error { return c.wait(ctx, waiting) })
				time.Sleep(time.Second)
				began := time.Now()
				tried := c.try(t.Context(), env.openDirectly())
				if took := time.Since(began); took > time.Second || !errors.As(tried, new(*simba.HeldError)) {
					t.Errorf("the try returned %v after %v", tried, took)
				}
				err := <-waiter
				if held, ok := errors.AsType[*simba.HeldError](err); !ok || held.Holder.Label != "holder" {
					t.Errorf("the waiter has the error %v, want one that names the holder", err)
				}
			})
		})
	}
}
