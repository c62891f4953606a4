package api_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

type requestKey struct{}

// withTerms has a call for each kind of lock, which passes the term to a function.
var withTerms = map[string]func(context.Context, *simba.Client, simba.TaskFunc) error{
	"Lock": func(ctx context.Context, c *simba.Client, f simba.TaskFunc) error {
		l := must(c.Lock(ctx, "n"))
		return errors.Join(f(ctx, l.Term), l.Release(ctx))
	},
	"LockAll": func(ctx context.Context, c *simba.Client, f simba.TaskFunc) error {
		l := must(c.LockAll(ctx, "m", "n"))
		return errors.Join(f(ctx, l.Terms()[1]), l.Release(ctx))
	},
	"TryAcquire": func(ctx context.Context, c *simba.Client, f simba.TaskFunc) error {
		p := must(c.Semaphore("n", 2).TryAcquire(ctx))
		return errors.Join(f(ctx, p.Term), p.Release(ctx))
	},
	"unordered TryAcquire": func(ctx context.Context, c *simba.Client, f simba.TaskFunc) error {
		p := must(c.Semaphore("n", 2).Unordered().TryAcquire(ctx))
		return errors.Join(f(ctx, p.Term), p.Release(ctx))
	},
	"WithLock": func(ctx context.Context, c *simba.Client, f simba.TaskFunc) error {
		return c.WithLock(ctx, "n", f)
	},
	"WithRLock": func(ctx context.Context, c *simba.Client, f simba.TaskFunc) error {
		return c.RWLock("n").WithRLock(ctx, f)
	},
	"Once": func(ctx context.Context, c *simba.Client, f simba.TaskFunc) error {
		_, err := c.Once(ctx, "n", time.Now().Format("20060102T1504"), f)
		return err
	},
	"Lead": func(ctx context.Context, c *simba.Client, f simba.TaskFunc) error { return c.Lead(ctx, "n", f) },
}

func TestContextOfATermHasTheValuesOfItsCaller(t *testing.T) {
	for name, with := range withTerms {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				c := env.openDirectly()
				ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), requestKey{}, 7), time.Minute)
				defer cancel()
				var held context.Context
				must(0, with(ctx, c, func(_ context.Context, term *simba.Term) error {
					held = term.Context()
					if _, has := held.Deadline(); has || held.Value(requestKey{}) != 7 {
						t.Errorf("the context has the value %v, and a deadline: %v", held.Value(requestKey{}), has)
					}
					return nil
				}))
				if _, ok := context.Cause(held).(*simba.EndedError); !ok {
					t.Errorf("the cause is %v, want the end of the term", context.Cause(held))
				}
			})
		})
	}
}

func TestContextsOfTermsInARunHaveItsTick(t *testing.T) {
	for name, with := range withTerms {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				c := env.openDirectly()
				ticks := make(map[time.Time]bool)
				must(c.Schedule("job", simba.Cron("* * * * *", "UTC"), func(ctx context.Context, leader *simba.Term) error {
					want := simba.TickOf(ctx)
					return with(ctx, c, func(_ context.Context, inner *simba.Term) error {
						ofLeader, ofInner := simba.TickOf(leader.Context()), simba.TickOf(inner.Context())
						if ofLeader != want || ofInner != want {
							t.Errorf("the ticks are %v and %v, want %v", ofLeader, ofInner, want)
						}
						ticks[want.Time] = true
						return nil
					})
				}))
				time.Sleep(3*time.Minute + time.Second)
				must(0, c.Close(t.Context()))
				if len(ticks) < 3 {
					t.Errorf("the runs had the ticks %v, want three", ticks)
				}
			})
		})
	}
}

// A goroutine with the context of a lock is no part of the function that has taken the lock.
func TestContextOfALockDoesNotIdentifyItsFunction(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := env.openDirectly()
		held := make(chan context.Context, 1)
		must(c.Run("job", func(ctx context.Context, _ *simba.Term) error {
			held <- must(c.Lock(ctx, "n")).Context()
			<-ctx.Done()
			time.Sleep(2 * time.Second)
			return nil
		}))
		ctx := context.WithoutCancel(<-held)
		refused := async(func() error {
			time.Sleep(time.Second)
			_, err := c.Lock(ctx, "other")
			return err
		})
		began := time.Now()
		must(0, c.Close(ctx))
		if took, err := time.Since(began), <-refused; took < 2*time.Second || !errors.Is(err, simba.ErrClosed) {
			t.Errorf("Close took %v, and Lock returned %v; want 2s and ErrClosed", took, err)
		}
	})
}

func TestReadLocksHaveTheirOwnValues(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		rw := env.openDirectly().RWLock("n")
		var locks []*simba.Lock
		for i := range 3 {
			locks = append(locks, must(rw.RLock(context.WithValue(t.Context(), requestKey{}, i))))
		}
		for i, l := range locks {
			if got := l.Context().Value(requestKey{}); got != i {
				t.Errorf("lock %d has the value %v", i, got)
			}
		}
	})
}

// countingContext counts the lookups that pass it.
type countingContext struct {
	context.Context
	lookups *int
}

func (c countingContext) Value(key any) any {
	if key == (requestKey{}) {
		*c.lookups++
	}
	return c.Context.Value(key)
}

// A loop takes each lock with a context that is derived from that of the last one.
func TestChainOfLocksKeepsFewContexts(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := env.openDirectly()
		held := must(c.Lock(context.WithValue(t.Context(), requestKey{}, 7), "first"))
		lookups := 0
		for i := range 200 {
			next := must(c.Lock(countingContext{held.Context(), &lookups}, fmt.Sprint(i%2)))
			must(0, held.Release(t.Context()))
			held = next
			lookups = 0
			if got := held.Context().Value(requestKey{}); got != 7 || lookups > 16 {
				t.Fatalf("lock %d has the value %v, after %d contexts; want 7, after at most 16", i, got, lookups)
			}
		}
	})
}

func TestStallGivesUpLocksThatWereTakenWithTheContextsOfItsLocks(t *testing.T) {
	forEachForm(t, func(t *testing.T, env *testEnv, form semaphoreForm) {
		c := env.openDirectly()
		inner, wake := make(chan []*simba.Term, 1), make(chan struct{})
		defer close(wake)
		go c.Lead(t.Context(), "job", func(ctx context.Context, term *simba.Term) error {
			first := must(c.Lock(ctx, "first"))
			second := must(c.Lock(first.Context(), "second"))
			inner <- []*simba.Term{first.Term, second.Term, must(form(c.Semaphore("third", 1)).Acquire(second.Context())).Term}
			term.Watchdog(time.Minute)
			<-wake
			return nil
		})
		terms := <-inner
		time.Sleep(time.Minute + 2*lease)
		for _, term := range terms {
			if env.holder(term.Name()).Held {
				t.Errorf("%s is still held", term.Name())
			}
		}
	})
}

// forwardingContext stands for the context of a web framework, such as *gin.Context. It forwards to
// the context of its request, which a middleware may replace.
type forwardingContext struct {
	context.Context
	t       *testing.T
	request atomic.Pointer[context.Context]
	depth   atomic.Int32
}

func (c *forwardingContext) Value(key any) any {
	defer c.depth.Add(-1)
	if c.depth.Add(1) > 1000 {
		c.t.Errorf("the lookup of %T would overflow the stack", key)
		return nil
	}
	return (*c.request.Load()).Value(key)
}

func TestCallerMayForwardToTheContextOfItsTerm(t *testing.T) {
	for name, with := range withTerms {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				c := env.openDirectly()
				request := context.WithValue(t.Context(), requestKey{}, 7)
				web := &forwardingContext{Context: t.Context(), t: t}
				web.request.Store(&request)
				type userKey struct{}
				must(0, with(context.WithValue(web, userKey{}, "ann"), c, func(_ context.Context, term *simba.Term) error {
					web.request.Store(new(term.Context()))
					web.Value(requestKey{})
					if got := term.Context().Value(userKey{}); got != "ann" {
						t.Errorf("a value in front of the loop is %v", got)
					}

					second := must(c.Lock(web, "second")) // a second middleware
					defer second.Release(web)
					web.request.Store(new(second.Context()))
					web.Value(requestKey{})
					term.Context().Value(requestKey{})

					web.request.Store(&request)
					if got := term.Context().Value(requestKey{}); got != 7 {
						t.Errorf("with the original request, the value is %v, want 7", got)
					}
					return nil
				}))
			})
		})
	}
}
