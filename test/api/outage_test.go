package api_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/observe"
)

// muted returns a store with all features that ignores the requests for which mute is true.
func (env *testEnv) muted(mute func(actor.Message) bool) simba.Store {
	return teststore.Filter(env.store, func(msg actor.Message) bool { return !mute(msg) })
}

func hasType[T any](v any) bool { _, ok := v.(T); return ok }

// A store that does not say promptly whether it keeps notes is assumed to keep them.
func TestStoreThatIsSilentAboutNotes(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c, begin := must(env.open(t.Context(), env.muted(hasType[*backend.NoteRequest]))), time.Now()
		defer c.Close(t.Context())
		must(c.Schedule("plain", simba.Rate(time.Hour), noTask))
		if _, err := c.Schedule("n", simba.Rate(time.Hour), noTask, simba.Durable()); err != nil || time.Since(begin) != time.Second {
			t.Errorf("Schedule returned %v after %v", err, time.Since(begin))
		}
	})
}

func TestRequestsThatCannotBeReadAreReported(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var down atomic.Bool
		events := &eventLog{wait: env.wait}
		c := must(env.open(t.Context(), env.muted(func(m actor.Message) bool { return down.Load() && hasType[*backend.ReadNotesRequest](m) }), simba.WithEvents(events.add)))
		defer c.Close(t.Context())
		must(c.Run("n", untilDone))
		time.Sleep(lease)
		down.Store(true)
		if time.Sleep(2 * lease); len(eventsOf[observe.RequestsFailed](events)) == 0 {
			t.Error("no event")
		}
	})
}

// Close waits only briefly for the last results of Once, and not at all while renewals fail.
func TestCloseWithResultsThatCannotBeWritten(t *testing.T) {
	for suspended, want := range map[bool]time.Duration{false: 2 * time.Second, true: 0} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			var down atomic.Bool
			c := must(env.open(t.Context(), env.muted(func(m actor.Message) bool {
				return down.Load() && (hasType[*backend.WriteNotesRequest](m) || hasType[*backend.NoteRequest](m) || suspended && hasType[*backend.RenewRequest](m))
			})))
			must(c.Once(t.Context(), "n", "key", noTask))
			down.Store(true)
			for suspended && c.SessionSnapshot().State == simba.StateLive {
				time.Sleep(100 * time.Millisecond)
			}
			begin := time.Now()
			if c.Close(t.Context()); time.Since(begin) != want {
				t.Errorf("suspended: %v; Close took %v, want %v", suspended, time.Since(begin), want)
			}
		})
	}
}

func TestTryOfAPermitGivesUpAfterARenewInterval(t *testing.T) {
	forEachForm(t, func(t *testing.T, env *testEnv, form semaphoreForm) {
		p := env.start()
		p.store.inject(hang)
		time.Sleep(lease) // the client has lost its session
		begin := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), lease)
		defer cancel()
		if _, err := form(p.Semaphore("n", 1)).TryAcquire(ctx); !errors.Is(err, simba.ErrNotAcquired) || time.Since(begin) != interval {
			t.Errorf("TryAcquire returned %v after %v", err, time.Since(begin))
		}
	})
}

// A name is not in use by this client any more when Release has returned, even with an error.
func TestNameIsFreeAfterASlowRelease(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		l := must(p.Lock(t.Context(), "n"))
		p.store.inject(hang, opRelease)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if l.Release(ctx) == nil {
			t.Error("Release returned nil")
		}
		p.store.heal()
		if _, err := p.TryLock(t.Context(), "n"); errors.As(err, new(*simba.HeldError)) {
			t.Errorf("TryLock returned %v", err)
		}
	})
}

func TestContextsBeforeAndAfterACall(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		var given []context.Context
		keep := func(ctx context.Context, _ *simba.Term) error { given = append(given, ctx); return nil }
		if err := p.Lead(canceledContext, "n", keep); err != context.Canceled {
			t.Errorf("Lead returned %#v", err)
		}
		p.WithLock(canceledContext, "n", keep)
		p.RWLock("n").WithLock(canceledContext, keep)
		if env.wait(); p.store.count(opAcquire) > 0 {
			t.Error("a call whose context was done has tried to acquire the lease")
		}
		p.WithLock(t.Context(), "n", keep)
		p.Once(t.Context(), "n", "a", keep)
		p.OnceWith(t.Context(), "n", "b", simba.OnceOptions{Drain: time.Hour}, keep)
		for i := range 3 {
			if given[i].Err() == nil {
				t.Errorf("the context of function %d outlives its call", i)
			}
		}
	})
}

// Groups of one partition spread over the processes, and a snapshot has the error of a task.
func TestSmallGroupsOfTwoClients(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		clients := []*simba.Client{env.openDirectly(), env.openDirectly()}
		for _, c := range clients {
			for _, name := range []string{"a", "b", "c", "d"} {
				must(c.Share(name, 1, func(context.Context, int, *simba.Term) error { return errTask }, simba.OnFailure(simba.Hold)))
			}
			time.Sleep(4 * lease)
		}
		owned := 0
		for _, g := range clients[1].Snapshot().Groups {
			if owned += len(g.Owned); len(g.Owned) > 0 && !errors.Is(g.LastErr, errTask) {
				t.Errorf("got %+v, want the error of the task", g)
			}
		}
		if owned != 2 {
			t.Errorf("the second client owns %d of 4 partitions", owned)
		}
	})
}
