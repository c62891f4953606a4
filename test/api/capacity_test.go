package api_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// many is more than a byte can count, and more than any pool of a client holds.
const many = 300

// openDirectly opens a client without injected faults, so the store has all of its features.
func (env *testEnv) openDirectly(opts ...simba.Option) *simba.Client {
	c := must(env.open(env.t.Context(), env.store, opts...))
	env.t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

func TestSemaphoreHasAllOfItsPermits(t *testing.T) {
	const limit = 500
	forEachForm(t, func(t *testing.T, env *testEnv, form semaphoreForm) {
		mine, theirs := form(env.openDirectly().Semaphore("pool", limit)), env.openDirectly()
		var permits [limit]*simba.Permit
		first := must(theirs.Semaphore("pool", limit).Acquire(t.Context()))
		permits[first.Slot()] = first
		for range limit - 1 {
			p := must(mine.TryAcquire(t.Context()))
			if permits[p.Slot()] != nil {
				t.Fatalf("slot %d is granted twice", p.Slot())
			}
			permits[p.Slot()] = p
		}
		_, err := mine.TryAcquire(t.Context())
		if held, ok := errors.AsType[*simba.HeldError](err); !ok || held.Permits != limit {
			t.Errorf("got %v, want that all %d permits are taken", err, limit)
		}
		for _, slot := range []int{256, limit - 1} {
			waiter := async(func() *simba.Permit { return must(form(theirs.Semaphore("pool", limit)).Acquire(t.Context())) })
			if time.Sleep(interval); len(waiter) > 0 {
				t.Fatal("a permit beyond the limit is granted")
			}
			permits[slot].Release(t.Context())
			if p := within(t, interval, "the next permit", waiter); p.Slot() != slot {
				t.Errorf("got slot %d, want %d", p.Slot(), slot)
			}
		}
	})
}

func TestLargeGroupIsSharedByWeight(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var running sync.Map
		task := func(ctx context.Context, partition int, _ *simba.Term) error {
			if _, twice := running.LoadOrStore(partition, true); twice {
				t.Errorf("partition %d runs twice", partition)
			}
			defer running.Delete(partition)
			<-ctx.Done()
			return nil
		}
		var members []*simba.Group
		for _, step := range []struct {
			options []simba.ShareOption
			want    string
		}{
			{[]simba.ShareOption{simba.Weight(99), simba.MaxPartitions(297)}, "[297]"},
			{nil, "[297 3]"},
		} {
			members = append(members, must(env.openDirectly().Share("group", many, task, step.options...)))
			time.Sleep(2 * lease)
			var owned []int
			for _, g := range members {
				owned = append(owned, len(g.Snapshot().Owned))
			}
			if fmt.Sprint(owned) != step.want {
				t.Fatalf("the members own %v partitions, want %s", owned, step.want)
			}
		}
		for partition := range many {
			if _, ok := running.Load(partition); !ok {
				t.Errorf("partition %d does not run", partition)
			}
		}
	})
}

func TestRetriesAndSkippedTicksCountBeyondAByte(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c, ticks := env.openDirectly(), make(chan simba.Tick, 2*many)
		must(c.Schedule("report", simba.Rate(time.Minute), func(ctx context.Context, _ *simba.Term) error {
			ticks <- simba.TickOf(ctx)
			return errTask
		}, simba.Retry(many, time.Millisecond)))
		first := within(t, interval, "the first attempt", ticks)
		for attempt := 2; attempt <= many; attempt++ {
			if got := within(t, interval, "a retry", ticks); got.Attempt != attempt || !got.Time.Equal(first.Time) {
				t.Fatalf("got %+v, want attempt %d of %v", got, attempt, first.Time)
			}
		}
		time.Sleep(interval)
		if listed := must(jobs.Lookup(t.Context(), c, "report")); len(ticks) > 0 || listed[0].Attempt != many {
			t.Errorf("%d more attempts, and the job is %+v; want %d attempts", len(ticks), listed[0], many)
		}
	})
	virtualTime(t, func(t *testing.T, env *testEnv) {
		ticks := make(chan simba.Tick, 3)
		s := must(env.openDirectly().Schedule("poll", simba.Rate(time.Millisecond), func(ctx context.Context, _ *simba.Term) error {
			ticks <- simba.TickOf(ctx)
			time.Sleep(many*time.Millisecond + time.Microsecond)
			return nil
		}))
		defer s.Stop(t.Context())
		if <-ticks; (<-ticks).Skipped != many-1 {
			t.Errorf("the second run has not skipped %d ticks", many-1)
		}
	})
}

func TestLongestLease(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := env.openDirectly(simba.WithLease(tenYears))
		l := must(c.Lock(t.Context(), "a"))
		time.Sleep(time.Minute)
		if left := l.Term.Remaining(); left < tenYears/2 || left > tenYears || env.holder("a").Token != l.Term.Token() {
			t.Errorf("the term has %v left, and the holder is %+v", left, env.holder("a"))
		}
	})
}

// TestManyCallsLeaveNothing repeats each way in which a call can end. A pool or a counter that leaks blocks a later call.
func TestManyCallsLeaveNothing(t *testing.T) {
	type call func(ctx context.Context, c *simba.Client, key string, fn simba.TaskFunc) error
	once := func(options simba.OnceOptions) call {
		return func(ctx context.Context, c *simba.Client, key string, fn simba.TaskFunc) error {
			return errorOnly(c.OnceWith(ctx, "a", key, options, fn))
		}
	}
	for name, call := range map[string]call{
		"Once":      once(simba.OnceOptions{}),
		"kept Once": once(simba.OnceOptions{Keep: time.Hour}),
		"checkpoint": func(ctx context.Context, c *simba.Client, key string, fn simba.TaskFunc) error {
			return c.WithLock(ctx, "a", func(ctx context.Context, t *simba.Term) error {
				return errors.Join(fn(ctx, t), t.SaveCheckpoint(ctx, []byte(key)), errorOnly(t.LoadCheckpoint(ctx)))
			})
		},
		"permit": func(ctx context.Context, c *simba.Client, _ string, fn simba.TaskFunc) error {
			return c.Semaphore("a", 2).WithPermit(ctx, func(ctx context.Context, _ int, t *simba.Term) error { return fn(ctx, t) })
		},
		"unordered permit": func(ctx context.Context, c *simba.Client, _ string, fn simba.TaskFunc) error {
			return c.Semaphore("a", 2).Unordered().WithPermit(ctx, func(ctx context.Context, _ int, t *simba.Term) error { return fn(ctx, t) })
		},
		"read and write lock": func(ctx context.Context, c *simba.Client, key string, fn simba.TaskFunc) error {
			if key[len(key)-1]%2 == 0 {
				return c.RWLock("a").WithRLock(ctx, fn)
			}
			return c.RWLock("a").WithLock(ctx, fn)
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				c := env.openDirectly()
				var first map[string]int
				for i := range many {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					want, ran := []error{nil, errTask, context.Canceled}[i%3], false
					err := call(ctx, c, fmt.Sprint(i), func(context.Context, *simba.Term) error {
						if ran = true; want == context.Canceled {
							cancel()
						}
						return want
					})
					if cancel(); !ran || !errors.Is(err, want) {
						t.Fatalf("call %d has run: %v, and returned %v; want %v", i, ran, err, want)
					}
					if i == 5 {
						time.Sleep(lease)
						env.wait()
						first = sizesOf(c)
					}
				}
				time.Sleep(lease)
				if env.wait(); !maps.Equal(sizesOf(c), first) {
					t.Errorf("the client has the sizes %v, and had %v after the first calls", sizesOf(c), first)
				}
			})
		})
	}
}

func TestArgumentsJustBeyondTheLimits(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c, ctx := env.openDirectly(), t.Context()
		task := func(context.Context, int, *simba.Term) error { return nil }
		for call, err := range map[string]error{
			"Once without a function": errorOnly(c.Once(ctx, "a", "key", nil)),
			"Once with a long key":    errorOnly(c.Once(ctx, "a", strings.Repeat("k", simba.MaxKey+1), noTask)),
			"too many partitions":     errorOnly(c.Share("a", 10_001, task)),
			"too much weight":         errorOnly(c.Share("a", 1, task, simba.Weight(101))),
			"too many attempts":       simba.CheckSchedule(simba.Rate(time.Hour), simba.Retry(1_000_001, time.Second)),
			"too short a period":      simba.CheckSchedule(simba.Rate(100*time.Microsecond - 1)),
			"too long a lease":        simba.CheckOptions(simba.WithLease(tenYears + 1)),
			"a cancelled permit":      errorOnly(c.Semaphore("a", 1).Acquire(canceledContext)),
			"the same, unordered":     errorOnly(c.Semaphore("a", 1).Unordered().Acquire(canceledContext)),
		} {
			if err == nil {
				t.Errorf("%s: no error", call)
			}
		}
		g := must(c.Share("group", 2, task))
		time.Sleep(lease)
		for partition, owned := range map[int]bool{-1: false, 0: true, 1: true, 2: false} {
			if (g.Term(partition) != nil) != owned {
				t.Errorf("partition %d has the term %v", partition, g.Term(partition))
			}
		}
	})
}
