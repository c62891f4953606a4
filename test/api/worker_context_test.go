package api_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// workerContexts has the contexts that a function can give to a worker goroutine, with the table of R74.
var workerContexts = []struct {
	name                   string
	pick                   func(context.Context, *simba.Term, *simba.Lock) context.Context
	served, freed, extends bool
}{
	{
		name:   "function",
		pick:   func(ctx context.Context, _ *simba.Term, _ *simba.Lock) context.Context { return ctx },
		served: true, freed: true, extends: true,
	},
	{
		name:   "lock",
		pick:   func(_ context.Context, _ *simba.Term, l *simba.Lock) context.Context { return l.Context() },
		served: true, freed: true,
	},
	{
		name:   "term",
		pick:   func(_ context.Context, t *simba.Term, _ *simba.Lock) context.Context { return t.Context() },
		served: true, freed: true,
	},
	{
		name: "background",
		pick: func(context.Context, *simba.Term, *simba.Lock) context.Context { return context.Background() },
	},
}

// withWorker returns a function that takes a lock, and waits for work on a different goroutine.
func withWorker(
	p *process, pick func(context.Context, *simba.Term, *simba.Lock) context.Context, work simba.TaskFunc,
) simba.TaskFunc {
	return func(ctx context.Context, t *simba.Term) error {
		lock, err := p.Lock(ctx, "ledger")
		if err != nil {
			return err
		}
		defer lock.Release(ctx)
		return <-async(func() error { return work(pick(ctx, t, lock), t) })
	}
}

func lasting(d time.Duration) simba.TaskFunc {
	return func(ctx context.Context, _ *simba.Term) error { return workFor(ctx, d) }
}

const workerDrain = 10 * time.Minute

// drainingFunctions start fn in the ways that let it drain.
var drainingFunctions = map[string]func(p *process, fn simba.TaskFunc){
	"run": func(p *process, fn simba.TaskFunc) {
		must(p.Schedule("invoices", simba.Rate(24*time.Hour), fn, simba.Drain(workerDrain)))
	},
	"WithLock in a run": func(p *process, fn simba.TaskFunc) {
		run := func(ctx context.Context, _ *simba.Term) error { return p.WithLock(ctx, "outer", fn) }
		must(p.Schedule("invoices", simba.Rate(24*time.Hour), run, simba.Drain(workerDrain)))
	},
	"key": func(p *process, fn simba.TaskFunc) {
		go p.OnceWith(context.Background(), "invoices", "May", simba.OnceOptions{Drain: workerDrain}, fn)
	},
}

// workerCalls run fn under a name.
var workerCalls = map[string]func(ctx context.Context, p *process, name string, fn simba.TaskFunc) error{
	"Once": func(ctx context.Context, p *process, name string, fn simba.TaskFunc) error {
		_, err := p.Once(ctx, name, "key", fn)
		return err
	},
	"Once with a short Drain": func(ctx context.Context, p *process, name string, fn simba.TaskFunc) error {
		_, err := p.OnceWith(ctx, name, "key", simba.OnceOptions{Drain: time.Second}, fn)
		return err
	},
	"WithLock": func(ctx context.Context, p *process, name string, fn simba.TaskFunc) error {
		return p.WithLock(ctx, name, fn)
	},
	"Lead": func(ctx context.Context, p *process, name string, fn simba.TaskFunc) error {
		return p.Lead(ctx, name, fn)
	},
	"Lock": func(ctx context.Context, p *process, name string, fn simba.TaskFunc) error {
		lock, err := p.Lock(ctx, name)
		if err != nil {
			return err
		}
		defer lock.Release(ctx)
		return fn(lock.Context(), lock.Term)
	},
}

func TestWorkerIsServedDuringADrain(t *testing.T) {
	for _, row := range workerContexts {
		for function, start := range drainingFunctions {
			for kind, call := range workerCalls {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					p := env.start()
					result := make(chan error, 1)
					start(p, withWorker(p, row.pick, func(ctx context.Context, _ *simba.Term) (err error) {
						for i := 0; i < 10 && err == nil; i++ {
							err = call(ctx, p, fmt.Sprint("invoice-", i), lasting(10*time.Second))
						}
						result <- err
						return err
					}))
					time.Sleep(25 * time.Second)
					must(0, p.Close(t.Context()))
					if err := <-result; (err == nil) != row.served {
						t.Errorf("%s, context %q: %s returned %v", function, row.name, kind, err)
					}
				})
			}
		}
	}
}

// The call begins before or after Close, and works until it is cancelled.
func TestWorkerIsCancelledAfterADrain(t *testing.T) {
	for _, row := range workerContexts[:3] {
		for kind, call := range workerCalls {
			for _, delay := range []time.Duration{0, time.Minute} {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					p := env.start()
					drainingFunctions["run"](p, withWorker(p, row.pick, func(ctx context.Context, _ *simba.Term) error {
						time.Sleep(delay)
						return call(ctx, p, "endless", lasting(time.Hour))
					}))
					time.Sleep(25 * time.Second)
					began := time.Now()
					err := p.Close(t.Context())
					if late := time.Since(began) - workerDrain; err != nil || late < 0 || late > interval {
						t.Errorf("context %q, %s after %v: Close returned %v, %v after the drain", row.name, kind, delay, err, late)
					}
				})
			}
		}
	}
}

// A different run keeps the client open.
func TestWorkerIsRefusedAfterItsFunction(t *testing.T) {
	for _, returns := range []bool{false, true} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			must(env.start().Lock(t.Context(), "taken"))
			drainingFunctions["run"](p, lasting(time.Hour))
			result := make(chan error, 1)
			must(p.Schedule("short", simba.Rate(time.Hour), func(ctx context.Context, t *simba.Term) error {
				lock := must(p.Lock(ctx, "ledger"))
				go func() {
					_, err := p.Lock(lock.Context(), "taken")
					result <- err
				}()
				if returns {
					return lasting(time.Minute)(ctx, t)
				}
				<-ctx.Done()
				time.Sleep(3 * time.Second)
				return nil
			}, simba.Drain(time.Minute)))
			time.Sleep(time.Second)
			began := time.Now()
			closed := async(func() error { return p.Close(t.Context()) })
			err := <-result
			if took := time.Since(began); !errors.Is(err, simba.ErrClosed) || took < 59*time.Second || took > time.Minute {
				t.Errorf("the function returns: %v; its worker got %v after %v", returns, err, took)
			}
			must(0, <-closed)
		})
	}
}

func TestWorkerIsFreedAfterAStall(t *testing.T) {
	for _, row := range workerContexts {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			hung := make(chan struct{})
			defer close(hung)
			var hasRun atomic.Bool
			drainingFunctions["run"](p, withWorker(p, row.pick, func(ctx context.Context, run *simba.Term) error {
				if hasRun.Swap(true) {
					return nil
				}
				run.Watchdog(time.Second)
				must(p.Lock(ctx, "inner"))
				<-hung
				return nil
			}))
			time.Sleep(time.Minute)
			if freed := !env.holder("inner").Held; freed != row.freed {
				t.Errorf("context %q: the worker's lock is free: %v", row.name, freed)
			}
		})
	}
}

func TestWorkerExtendsTheTermWithADrainingKey(t *testing.T) {
	for _, row := range workerContexts {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			var leader atomic.Pointer[simba.Term]
			run := withWorker(p, row.pick, func(ctx context.Context, run *simba.Term) error {
				leader.Store(run)
				_, err := p.OnceWith(ctx, "pay", "key", simba.OnceOptions{Drain: workerDrain}, lasting(2*time.Minute))
				return err
			})
			must(p.Schedule("invoices", simba.Rate(24*time.Hour), run))
			time.Sleep(time.Second)
			closed := async(func() error { return p.Close(t.Context()) })
			time.Sleep(time.Minute)
			if extended := leader.Load().Valid(); extended != row.extends {
				t.Errorf("context %q: the term is valid after a minute: %v", row.name, extended)
			}
			<-closed
		})
	}
}

// Close never cancels the function of WithLock here, so only ErrClosed ends its worker.
func TestWorkerOfADetachedFunctionEndsWithTheDrain(t *testing.T) {
	for drain, options := range map[time.Duration][]simba.ScheduleOption{
		0: {simba.Drain(0)}, 7 * time.Second: nil, time.Minute: {simba.Drain(time.Minute)},
	} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			must(env.start().Lock(t.Context(), "taken"))
			must(p.Schedule("report", simba.Rate(time.Hour), func(ctx context.Context, _ *simba.Term) error {
				return p.WithLock(context.WithoutCancel(ctx), "ledger", func(_ context.Context, t *simba.Term) error {
					return <-async(func() error { return p.WithLock(t.Context(), "taken", lasting(0)) })
				})
			}, options...))
			time.Sleep(time.Second)
			began := time.Now()
			if err := p.Close(t.Context()); err != nil || time.Since(began) != drain {
				t.Errorf("Close returned %v after %v, want %v", err, time.Since(began), drain)
			}
		})
	}
}

func TestWorkerThatKeepsItsLockDelaysCloseOnlyBriefly(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		taken := must(env.start().Lock(t.Context(), "taken"))
		key := func(ctx context.Context, t *simba.Term) error {
			go p.Lock(t.Context(), "taken")
			time.Sleep(2 * time.Second)
			return errors.Join(taken.Release(ctx), workFor(ctx, time.Second))
		}
		go p.WithLock(t.Context(), "ledger", func(ctx context.Context, _ *simba.Term) error {
			_, err := p.OnceWith(ctx, "pay", "key", simba.OnceOptions{Drain: workerDrain}, key)
			return err
		})
		time.Sleep(time.Second)
		began := time.Now()
		if err := p.Close(t.Context()); err != nil || time.Since(began) != 2*time.Second+releaseWait {
			t.Errorf("Close returned %v after %v, want %v", err, time.Since(began), 2*time.Second+releaseWait)
		}
	})
}

func TestKeyOfAWorkerDrainsAfterItsRunHasReturned(t *testing.T) {
	for _, row := range workerContexts {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			result := make(chan error, 1)
			drainingFunctions["run"](p, withWorker(p, row.pick, func(ctx context.Context, _ *simba.Term) error {
				go func() {
					_, err := p.OnceWith(ctx, "pay", "key", simba.OnceOptions{Drain: 10 * time.Second}, lasting(5*time.Second))
					result <- err
				}()
				time.Sleep(2 * time.Second)
				return nil
			}))
			time.Sleep(time.Second)
			if err := errors.Join(p.Close(t.Context()), <-result); err != nil {
				t.Errorf("context %q: %v", row.name, err)
			}
		})
	}
}

// guardedContext stands for a framework's context that holds a mutex while it forwards.
type guardedContext struct {
	context.Context
	mu        sync.Mutex
	reentered bool
}

func (c *guardedContext) Value(key any) any {
	if !c.mu.TryLock() {
		c.reentered = true
		return nil
	}
	defer c.mu.Unlock()
	return c.Context.Value(key)
}

func TestSearchForTheCallerDoesNotReenterAContext(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		ctx := &guardedContext{Context: t.Context()}
		ctx.Context = must(p.Lock(ctx, "outer")).Context()
		if must(p.Lock(ctx, "inner")); ctx.reentered {
			t.Error("Lock would have waited for the context's mutex forever")
		}
	})
}

// mergedContext has the values of second too, as the contexts of libraries that merge two do.
type mergedContext struct {
	context.Context
	second context.Context
}

func (c mergedContext) Value(key any) any {
	if v := c.Context.Value(key); v != nil {
		return v
	}
	return c.second.Value(key)
}

func TestWorkerWithAMergedContextIsServed(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		unrelated := must(env.start().Lock(t.Context(), "unrelated"))
		result := make(chan error, 1)
		drainingFunctions["run"](p, func(ctx context.Context, _ *simba.Term) error {
			time.Sleep(time.Minute)
			merged := mergedContext{unrelated.Context(), ctx}
			result <- <-async(func() error { return p.WithLock(merged, "inner", lasting(0)) })
			return nil
		})
		time.Sleep(time.Second)
		if err := errors.Join(p.Close(t.Context()), <-result); err != nil {
			t.Error(err)
		}
	})
}
