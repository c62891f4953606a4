package api_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

const waitLimit = 2 * time.Second

func limited(ctx context.Context) context.Context { return simba.WaitAtMost(ctx, waitLimit) }

// forEachLockForm runs a test in virtual time for each way to take a lock. hold excludes that way.
func forEachLockForm(t *testing.T, test func(t *testing.T, env *testEnv, take, hold lockForm)) {
	for name, take := range lockForms {
		hold := take
		if name == "RLock" {
			hold = lockForms["writer"]
		}
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) { test(t, env, take, hold) })
		})
	}
}

// holdFor lets c have the name "n" for d, and returns when it has it.
func holdFor(env *testEnv, hold lockForm, c *simba.Client, d time.Duration) {
	done := async(func() error { return hold(context.Background(), c, "n", sleeping(d)) })
	env.t.Cleanup(func() { <-done })
	env.wait()
}

// wantRefusals lets several callers wait at the same time, of which only the first can make an attempt.
// The error of each must match want, and none of the other reasons.
func wantRefusals(ctx context.Context, t *testing.T, take lockForm, c *simba.Client, after time.Duration, want error) {
	t.Helper()
	var callers sync.WaitGroup
	for range 3 {
		callers.Go(func() {
			began := time.Now()
			err := take(limited(ctx), c, "n", func(context.Context) error { return errors.New("the work has run") })
			if took := time.Since(began); took != after || !errors.Is(err, simba.ErrNotAcquired) {
				t.Errorf("got %v after %v, want ErrNotAcquired after %v", err, took, after)
			}
			// The store's own error may be a timeout, so DeadlineExceeded is not among these.
			for _, reason := range []error{want, simba.ErrBusy, simba.ErrUnavailable, context.Canceled} {
				if errors.Is(err, reason) != (reason == want) {
					t.Errorf("got %v, for which errors.Is(%q) is %t", err, reason, reason != want)
				}
			}
		})
	}
	callers.Wait()
}

func TestWaitLimitDoesNotCutOffTheWork(t *testing.T) {
	forEachLockForm(t, func(t *testing.T, env *testEnv, take, hold lockForm) {
		holdFor(env, hold, env.start().Client, waitLimit/2)
		err := take(limited(t.Context()), env.start().Client, "n", func(ctx context.Context) error {
			if _, ok := ctx.Deadline(); ok {
				t.Error("the work has a deadline")
			}
			time.Sleep(time.Minute)
			return ctx.Err()
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestWaitLimitSaysBusy(t *testing.T) {
	for _, holder := range []string{"a different client", "the same client"} {
		t.Run(holder, func(t *testing.T) {
			forEachLockForm(t, func(t *testing.T, env *testEnv, take, hold lockForm) {
				waiter, other := env.start(), env.start()
				if holder == "the same client" {
					other = waiter
				}
				holdFor(env, hold, other.Client, time.Minute)
				wantRefusals(t.Context(), t, take, waiter.Client, waitLimit, simba.ErrBusy)
			})
		})
	}
}

func TestWaitLimitSaysUnavailable(t *testing.T) {
	for name, begin := range map[string]func(*process){
		"errors":       func(p *process) { p.store.inject(fail) },
		"silence":      func(p *process) { p.store.inject(hang) },
		"no session":   func(p *process) { p.store.inject(hang); time.Sleep(time.Minute) },
		"only reading": func(p *process) { p.store.inject(hang, opAcquire) },
	} {
		t.Run(name, func(t *testing.T) {
			forEachLockForm(t, func(t *testing.T, env *testEnv, take, _ lockForm) {
				p := env.start()
				begin(p)
				wantRefusals(t.Context(), t, take, p.Client, waitLimit, simba.ErrUnavailable)
			})
		})
	}
}

func TestWaitLimitSaysUnavailableWhileLeasesAreWithheld(t *testing.T) {
	forEachLockForm(t, func(t *testing.T, env *testEnv, take, _ lockForm) {
		server := teststore.NewServer(env.clock)
		c := must(env.open(t.Context(), server.Connect(nil)))
		defer c.Close(t.Context())
		server.Start(nil, lease)
		wantRefusals(t.Context(), t, take, c, waitLimit, simba.ErrUnavailable)
	})
}

// The next attempt for a name waits for its release, so the caller has no call of its own.
func TestWaitLimitSaysUnavailableBehindAReleaseThatHangs(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p, began := env.start(), time.Now()
		err := withLock(limited(t.Context()), p.Client, "n", func(context.Context) error { p.store.inject(hang); return nil })
		if took := time.Since(began); err != nil || took > 0 {
			t.Errorf("got %v after %v, want nil without a wait for the release", err, took)
		}
		wantRefusals(t.Context(), t, withLock, p.Client, waitLimit, simba.ErrUnavailable)
	})
}

func TestWaitLimitLeavesTheErrorOfTheCaller(t *testing.T) {
	forEachLockForm(t, func(t *testing.T, env *testEnv, take, hold lockForm) {
		holdFor(env, hold, env.start().Client, time.Minute)
		c := env.start().Client
		ctx, hangUp := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, hangUp)
		wantRefusals(ctx, t, take, c, time.Second, context.Canceled)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		wantRefusals(ctx, t, take, c, time.Second, context.DeadlineExceeded)
	})
}

func TestWaitLimitDoesNotReachNestedCalls(t *testing.T) {
	once := func(ctx context.Context, c *simba.Client, name string, work func(context.Context) error) error {
		return errorOnly(c.Once(ctx, name, "key", asTask(work)))
	}
	test := func(t *testing.T, env *testEnv, take, _ lockForm) {
		holdFor(env, withLock, env.start().Client, 3*waitLimit)
		c := env.start().Client
		err := take(limited(t.Context()), c, "outer", func(ctx context.Context) error {
			wantRefusals(ctx, t, withLock, c, waitLimit, simba.ErrBusy) // with a new limit
			return withLock(ctx, c, "n", sleeping(0))
		})
		if err != nil {
			t.Error(err)
		}
	}
	forEachLockForm(t, test)
	virtualTime(t, func(t *testing.T, env *testEnv) { test(t, env, once, nil) })
}

func TestWorkAfterALimitedWaitEndsWithTheRequestOrTheTerm(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		request, hangUp := context.WithCancel(t.Context())
		endedBy := func(ctx context.Context, end func()) error {
			return withLock(limited(ctx), p.Client, "n", func(ctx context.Context) error {
				end()
				<-ctx.Done()
				return context.Cause(ctx)
			})
		}
		if err := endedBy(request, hangUp); err != context.Canceled {
			t.Errorf("after the request: got %v", err)
		}
		if err := endedBy(t.Context(), func() { env.store.Remove("n") }); !errors.As(err, new(*simba.EndedError)) {
			t.Errorf("after the term: got %v", err)
		}
	})
}

func TestWaitLimitAppliesToTries(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		p.store.inject(hang)
		for name, try := range map[string]func(context.Context) error{
			"TryLock":    func(ctx context.Context) error { return errorOnly(p.TryLock(ctx, "n")) },
			"TryAcquire": func(ctx context.Context) error { return errorOnly(p.Semaphore("s", 1).TryAcquire(ctx)) },
		} {
			began := time.Now()
			if err := try(limited(t.Context())); !errors.Is(err, simba.ErrUnavailable) || time.Since(began) != waitLimit {
				t.Errorf("%s: got %v after %v", name, err, time.Since(began))
			}
		}
	})
}

func TestWaitLimitMustBePositive(t *testing.T) {
	forEachLockForm(t, func(t *testing.T, env *testEnv, take, _ lockForm) {
		const want = "simba: invalid limit 0s of WaitAtMost: want more than 0"
		if err := take(simba.WaitAtMost(t.Context(), 0), env.start().Client, "n", sleeping(0)); err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	})
}
