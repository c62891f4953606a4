package api_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/observe"
)

// onceWithin calls Once for the key "key" of "n", and gives up after d.
func onceWithin(ctx context.Context, c *simba.Client, d time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return errorOnly(c.Once(ctx, "n", "key", noTask))
}

func TestCloseEndsTheWaitBehindADrainingKey(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := env.openDirectly()
		go c.OnceWith(t.Context(), "n", "key", simba.OnceOptions{Drain: time.Minute}, untilDone)
		env.wait()
		waiter := async(func() error { return onceWithin(t.Context(), c, time.Hour) })
		env.wait()
		go c.Close(t.Context())
		if err := within(t, time.Second, "the end of the wait", waiter); !errors.Is(err, simba.ErrClosed) {
			t.Errorf("got %v, want ErrClosed", err)
		}
	})
}

func TestWaiterForAKeyNamesNoRunThatIsOver(t *testing.T) {
	for name, first := range map[string]simba.TaskFunc{
		"it has failed": returnsAfter(time.Second, errTask),
		"it has stalled": func(ctx context.Context, t *simba.Term) error {
			t.Watchdog(time.Second)
			return sleepAnHour(ctx, t)
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				c, other := env.openDirectly(), env.openDirectly()
				go c.Once(t.Context(), "n", "key", first)
				env.wait()
				go other.Once(t.Context(), "n", "key", untilDone) // it is next at the store
				env.wait()
				go onceWithin(t.Context(), c, time.Hour)
				time.Sleep(time.Minute)
				err := onceWithin(t.Context(), c, time.Second)
				if held, ok := errors.AsType[*simba.HeldError](err); !ok || !held.ThisClient {
					t.Errorf("got %v, want only that a different caller of this client is ahead", err)
				}
			})
		})
	}
}

func TestWaiterForAKeyReportsAnOutageInsteadOfTheCallerAhead(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		p.store.inject(fail)
		time.Sleep(2 * lease)
		go onceWithin(t.Context(), p.Client, time.Minute)
		env.wait()
		if err := onceWithin(t.Context(), p.Client, time.Second); !errors.Is(err, errUnavailable) {
			t.Errorf("got %v, want the error of the store", err)
		}
	})
}

func TestFewPermanentKeysCauseNoWarning(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		events := &eventLog{wait: env.wait}
		must(env.openDirectly(simba.WithEvents(events.add)).Once(t.Context(), "n", "key", noTask))
		if got := eventsOf[observe.StoreWarning](events); got != nil {
			t.Errorf("got the warnings %+v", got)
		}
	})
}

// Close lets the key go on while the task cleans up, but serves its workers only within a Drain (R74).
func TestWorkerOfAKeyWithoutADrainIsRefusedDuringClose(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c, terms := env.openDirectly(), make(chan *simba.Term)
		task, _ := cancellation(2 * time.Second)
		must(c.Run("task", task))
		go c.Once(t.Context(), "n", "key", func(ctx context.Context, t *simba.Term) error {
			terms <- t
			return untilDone(ctx, t)
		})
		key := <-terms
		env.wait()
		go c.Close(t.Context())
		time.Sleep(time.Second)
		if err := c.WithLock(key.Context(), "inner", noTask); !key.Valid() || !errors.Is(err, simba.ErrClosed) {
			t.Errorf("got %v, want ErrClosed while the key is valid: %t", err, key.Valid())
		}
	})
}
