package api_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/schedule/jobs"
)

const (
	batchItems = 15 // of a second each, so a batch can finish within the drain of Reliable
	midBatch   = 3500 * time.Millisecond
)

// An itemBatch is a job that remembers its position, and stops between items.
type itemBatch struct {
	check simba.TaskFunc // replaces the plain call of CheckHandover, unless nil

	mu                 sync.Mutex
	begun, done, stops int
}

func (b *itemBatch) add(counter *int, n int) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	*counter += n
	return *counter
}

func (b *itemBatch) run(ctx context.Context, t *simba.Term) error {
	for b.add(&b.done, 0) < batchItems {
		err := simba.CheckHandover(ctx)
		if b.check != nil {
			err = b.check(ctx, t)
		}
		if err != nil {
			b.add(&b.stops, 1)
			return err
		}
		b.add(&b.begun, 1)
		select {
		case <-time.After(time.Second):
			b.add(&b.done, 1)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// want checks that each item is soon done once, without a failure or a back-off.
func (b *itemBatch) want(t *testing.T, stops int, processes ...*process) {
	t.Helper()
	time.Sleep(batchItems * time.Second)
	b.mu.Lock()
	if b.begun != batchItems || b.done != batchItems || b.stops != stops {
		t.Errorf("%d items begun and %d done, with %d stops; want %d and %d stops",
			b.begun, b.done, b.stops, batchItems, stops)
	}
	b.mu.Unlock()
	for _, p := range processes {
		for _, e := range eventsOf[observe.RunEnded](p.events) {
			if e.Err != nil && !(e.Stopped && e.Repeats && errors.Is(e.Err, simba.ErrHandover)) {
				t.Errorf("a run has failed: %+v", e)
			}
		}
	}
}

func (b *itemBatch) entries(when simba.When, options ...simba.ScheduleOption) []simba.ScheduleEntry {
	return []simba.ScheduleEntry{{Name: "batch", When: when, Func: b.run, Options: options}}
}

// startDirect is like start, with all features of the store, and without injected faults.
func (env *testEnv) startDirect(opts ...simba.Option) *process {
	p := &process{events: &eventLog{wait: env.wait}}
	p.Client = must(env.open(env.t.Context(), env.store, append(opts, simba.WithEvents(p.events.add))...))
	env.t.Cleanup(func() { must(0, p.Close(context.Background())) })
	return p
}

func TestCheckHandoverStopsOnlyARunThatIsRepeated(t *testing.T) {
	type options = []simba.ScheduleOption
	reliable, drain := simba.Reliable(), simba.Drain(time.Minute)
	for name, c := range map[string]struct {
		options options
		stops   int
	}{
		"reliable":           {options{reliable}, 1},
		"two attempts":       {options{simba.Retry(2, time.Hour), drain}, 1},
		"with a limit":       {options{reliable, simba.LimitRuns("vendor", 1)}, 1},
		"in time":            {options{reliable, simba.RetryWithin(time.Minute)}, 1},
		"nearly too late":    {options{reliable, simba.RetryWithin(6 * time.Second)}, 0},
		"may wait too long":  {options{reliable, simba.RetryWithin(time.Hour), simba.LimitRuns("vendor", 1)}, 0},
		"too late":           {options{reliable, simba.RetryWithin(time.Second)}, 0},
		"one attempt":        {options{reliable, simba.Retry(1, 0)}, 0},
		"durable, no repeat": {options{simba.Durable(), drain}, 0},
	} {
		for _, form := range []string{"alone", "set", "partition", "requested"} {
			t.Run(name+"/"+form, func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					b, hourly := &itemBatch{}, simba.Rate(time.Hour)
					start := func() *process {
						p := env.startDirect()
						switch form {
						case "alone":
							must(p.Schedule("batch", hourly, b.run, c.options...))
						case "requested":
							must(p.Schedule("batch", simba.Cron("@never", "UTC"), b.run, c.options...))
						case "set":
							must(0, must(p.ScheduleSet("set")).Update(b.entries(hourly, c.options...)))
						case "partition":
							must(p.Share("batch", 1, func(ctx context.Context, _ int, t *simba.Term) error {
								return b.run(ctx, t)
							}, simba.OnSchedule(hourly, c.options...)))
						}
						return p
					}
					old := start()
					time.Sleep(time.Millisecond)
					if form == "requested" {
						must(jobs.New(env.store, simba.WithClock(env.clock)).Run(t.Context(), "batch", jobs.RunOptions{}))
					}
					for b.add(&b.begun, 0) < 4 {
						time.Sleep(300 * time.Millisecond)
					}
					next, began := start(), time.Now()
					closeForGood(t, old)
					if took := time.Since(began); c.stops > 0 && took > 1100*time.Millisecond {
						t.Errorf("Close took %v, want the rest of one item", took)
					}
					b.want(t, c.stops, old, next)
				})
			})
		}
	}
}

func TestCheckHandoverUsesNoAttempt(t *testing.T) {
	for name, check := range map[string]func(context.Context, *process, *simba.Term) error{
		"joined": func(ctx context.Context, _ *process, _ *simba.Term) error {
			if err := simba.CheckHandover(ctx); err != nil {
				return errors.Join(simba.Permanent(errUnavailable), fmt.Errorf("item: %w", err))
			}
			return nil
		},
		"detached": func(ctx context.Context, _ *process, _ *simba.Term) error {
			return simba.CheckHandover(context.WithoutCancel(ctx))
		},
		"of the term": func(_ context.Context, _ *process, t *simba.Term) error {
			return simba.CheckHandover(t.Context())
		},
		"of a lock": func(ctx context.Context, p *process, _ *simba.Term) error {
			lock := must(p.Lock(ctx, "lock"))
			defer lock.Release(ctx)
			return simba.CheckHandover(lock.Context())
		},
		"of a key": func(ctx context.Context, p *process, _ *simba.Term) error {
			return errorOnly(p.Once(ctx, "keys", time.Now().String(), func(ctx context.Context, _ *simba.Term) error {
				return simba.CheckHandover(ctx)
			}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				p := env.startDirect()
				b := &itemBatch{check: func(ctx context.Context, t *simba.Term) error { return check(ctx, p, t) }}
				s := must(p.Schedule("batch", simba.Rate(time.Hour), b.run, simba.Reliable(), simba.Retry(2, time.Hour)))
				for range 3 {
					time.Sleep(midBatch)
					must(0, s.StepDown(t.Context(), 0))
				}
				b.want(t, 3, p)
				for _, j := range must(jobs.All(t.Context(), p.Client)) {
					if j.Error != "" {
						t.Errorf("%s has the error %q", j.Name, j.Error)
					}
				}
			})
		})
	}
}

func TestCheckHandoverFollowsTheList(t *testing.T) {
	retry := simba.Retry(3, time.Hour) // a set drains without Drain
	for name, c := range map[string]struct {
		next  []simba.ScheduleOption // nil removes the entry
		stops int
	}{
		"edited":                {[]simba.ScheduleOption{retry}, 1},
		"retries removed":       {[]simba.ScheduleOption{}, 0},
		"too late from a delay": {[]simba.ScheduleOption{retry, simba.RetryWithin(time.Minute), simba.InitialDelay(time.Minute)}, 0},
		"removed":               {nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				b, p := &itemBatch{}, env.startDirect()
				set := must(p.ScheduleSet("set"))
				must(0, set.Update(b.entries(simba.Rate(time.Hour), retry)))
				time.Sleep(midBatch)
				var list []simba.ScheduleEntry
				if c.next != nil {
					list = b.entries(simba.Rate(2*time.Hour), c.next...)
				}
				must(0, set.Update(list))
				b.want(t, c.stops, p)
			})
		})
	}
}

func TestCheckHandoverFollowsOperators(t *testing.T) {
	for _, command := range []string{"cancel", "pause"} {
		t.Run(command, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				b, p := &itemBatch{}, env.startDirect(simba.WithRenewInterval(time.Second))
				must(p.Schedule("batch", simba.Cron("@never", "UTC"), b.run, simba.Reliable()))
				time.Sleep(time.Second)
				operator := jobs.New(env.store, simba.WithClock(env.clock))
				must(operator.Run(t.Context(), "batch", jobs.RunOptions{}))
				if command == "cancel" {
					must(operator.Cancel(t.Context(), "batch", jobs.CancelOptions{}))
				} else {
					must(operator.Pause(t.Context(), "batch", jobs.PauseOptions{}))
				}
				time.Sleep(midBatch)
				if done := b.add(&b.done, 0); done == 0 || done > batchItems-2 {
					t.Fatalf("%d items are done before the handover", done)
				}
				closeForGood(t, p)
				b.want(t, 0, p)
			})
		})
	}
}

func TestCheckHandoverWithOtherContexts(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		runs := make(chan context.Context, 2)
		p := env.startDirect()
		s := must(p.Schedule("job", simba.Rate(time.Minute), func(ctx context.Context, _ *simba.Term) error {
			runs <- ctx
			time.Sleep(10 * time.Second)
			return nil
		}, simba.Reliable()))
		earlier, current := <-runs, <-runs
		stopped := async(func() error { return s.Stop(t.Context()) })
		time.Sleep(time.Second)
		for ctx, want := range map[context.Context]error{
			current: simba.ErrHandover, earlier: context.Canceled, context.WithoutCancel(earlier): nil, t.Context(): nil,
		} {
			if err := simba.CheckHandover(ctx); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		must(0, errors.Join(current.Err(), <-stopped))
	})
}

func BenchmarkCheckHandover(b *testing.B) {
	client := must(simba.Open(b.Context(), memory.New(), simba.WithLogger(discardLogs)))
	defer client.Close(b.Context())
	runs, end := make(chan context.Context), make(chan error)
	defer close(end)
	s := must(client.Schedule("job", simba.Rate(time.Hour), func(ctx context.Context, _ *simba.Term) error {
		runs <- ctx
		return <-end
	}, simba.Reliable()))
	ctx := <-runs
	term := s.Term()
	b.Run("Valid", func(b *testing.B) {
		for b.Loop() {
			term.Valid()
		}
	})
	b.Run("CheckHandover", func(b *testing.B) {
		for b.Loop() {
			_ = simba.CheckHandover(ctx)
		}
	})
}
