package api_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/simbatest"
)

// semaphoreForm returns a semaphore in one of its forms.
type semaphoreForm func(*simba.Semaphore) *simba.Semaphore

func plainForm(s *simba.Semaphore) *simba.Semaphore { return s }

// forEachForm runs a test in virtual time, once for each form of a semaphore.
func forEachForm(t *testing.T, test func(t *testing.T, env *testEnv, form semaphoreForm)) {
	for name, form := range map[string]semaphoreForm{"plain": plainForm, "unordered": (*simba.Semaphore).Unordered} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) { test(t, env, form) })
		})
	}
}

func acquireWithin(ctx context.Context, s *simba.Semaphore, d time.Duration) (*simba.Permit, error) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return s.Acquire(ctx)
}

// A handler answers "busy" for a HeldError, and "the store has failed" for any other error.
func TestTimeoutAfterOvertakingNamesAHolder(t *testing.T) {
	virtualTime(t, func(t *testing.T, _ *testEnv) {
		const limit, callers = 4, 10
		cluster := simbatest.New(t)
		start := func(name string) (*simbatest.Process, *simba.Semaphore) {
			p := cluster.Start(name, simba.WithLogger(discardLogs))
			return p, p.Semaphore("exports", limit)
		}
		_, ofHolder := start("holder")
		for range limit {
			permit := must(ofHolder.Acquire(t.Context()))
			time.AfterFunc(time.Second, func() { permit.Release(t.Context()) })
		}
		first, ofFirst := start("first")
		go ofFirst.Acquire(t.Context())
		time.Sleep(300 * time.Millisecond)
		first.Crash()
		time.Sleep(time.Second)

		_, ofOvertaker := start("overtaker")
		results := make(chan error)
		for range callers {
			go func() {
				_, err := acquireWithin(t.Context(), ofOvertaker, 4*time.Second)
				results <- err
			}()
		}
		served := 0
		for range callers {
			if err := <-results; err == nil {
				served++
			} else if !errors.As(err, new(*simba.HeldError)) {
				t.Errorf("got the error %v, want a HeldError", err)
			}
		}
		if served != limit/2 {
			t.Errorf("%d callers have overtaken, want %d", served, limit/2)
		}
	})
}

// A waiter learns of holders only from its reads, so its error tells of the last one.
func TestTimeoutOfAWaiterTellsOfItsLastRead(t *testing.T) {
	for _, heals := range []bool{true, false} {
		forEachForm(t, func(t *testing.T, env *testEnv, form semaphoreForm) {
			must(env.start().Semaphore("exports", 1).Acquire(t.Context()))
			p := env.start()
			p.store.inject(fail, opInspect)
			if heals {
				time.AfterFunc(time.Second, p.store.heal)
			}
			_, err := acquireWithin(t.Context(), form(p.Semaphore("exports", 1)), interval)
			if errors.As(err, new(*simba.HeldError)) != heals || errors.Is(err, errUnavailable) == heals {
				t.Errorf("the reads succeed again: %v; got the error %v", heals, err)
			}
		})
	}
}

// A store that polls reads the awaited names more often.
func TestStoreLearnsWhichSlotsAreAwaited(t *testing.T) {
	for name, tt := range map[string]struct {
		hold, wait lockForm
		want       string
	}{
		"a full semaphore":         {lockForms["WithPermit"], lockForms["WithPermit"], "n:slot.0"},
		"an unordered semaphore":   {lockForms["Unordered"], lockForms["Unordered"], "n:slot.0"},
		"a writer behind a reader": {lockForms["RLock"], lockForms["writer"], "n:reader."},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				go tt.hold(t.Context(), env.start().Client, "n", sleeping(time.Second))
				env.wait()
				p := env.start()
				if err := tt.wait(t.Context(), p.Client, "n", sleeping(0)); err != nil {
					t.Fatal(err)
				}
				if got := takeAwaited(p.store.watches); len(got) != 1 || !strings.HasPrefix(got[0], tt.want) {
					t.Errorf("the awaited names are %q, want %s", got, tt.want)
				}
			})
		})
	}
}

func takeAwaited(set *backend.NameSet) (names []string) {
	for len(set.Awaited()) > 0 {
		names = append(names, <-set.Awaited()...)
	}
	return names
}
