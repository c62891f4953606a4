package api_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testlog"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/simbatest"
)

// endingCalls start an hourly run, and return a call that ends its term.
var endingCalls = map[string]func(*simba.Client, simba.TaskFunc, ...simba.ScheduleOption) func(context.Context) error{
	"Close": func(c *simba.Client, fn simba.TaskFunc, opts ...simba.ScheduleOption) func(context.Context) error {
		must(c.Schedule("job", simba.Rate(time.Hour), fn, opts...))
		return c.Close
	},
	"Close during a drain": func(c *simba.Client, fn simba.TaskFunc, opts ...simba.ScheduleOption) func(context.Context) error {
		s := must(c.Schedule("job", simba.Every(time.Hour), fn, opts...))
		return func(ctx context.Context) error {
			go s.StepDown(context.Background(), time.Hour)
			time.Sleep(time.Nanosecond)
			return c.Close(ctx)
		}
	},
	"Stop": func(c *simba.Client, fn simba.TaskFunc, opts ...simba.ScheduleOption) func(context.Context) error {
		return must(c.Schedule("job", simba.Rate(time.Hour), fn, opts...)).Stop
	},
	"StepDown": func(c *simba.Client, fn simba.TaskFunc, opts ...simba.ScheduleOption) func(context.Context) error {
		s := must(c.Schedule("job", simba.Rate(time.Hour), fn, opts...))
		return func(ctx context.Context) error { return s.StepDown(ctx, time.Hour) }
	},
	"Leave": func(c *simba.Client, fn simba.TaskFunc, opts ...simba.ScheduleOption) func(context.Context) error {
		run := func(ctx context.Context, _ int, t *simba.Term) error { return fn(ctx, t) }
		return must(c.Share("job", 1, run, simba.OnSchedule(simba.Rate(time.Hour), opts...))).Leave
	},
	"Stop of a set": func(c *simba.Client, fn simba.TaskFunc, opts ...simba.ScheduleOption) func(context.Context) error {
		set := must(c.ScheduleSetWith("jobs", opts...))
		must(0, set.Update([]simba.ScheduleEntry{{Name: "a", When: simba.Rate(time.Hour), Func: fn}}))
		return set.Stop
	},
}

func TestDefaultDrainLeavesHalfOfTheCallersTime(t *testing.T) {
	for name, start := range endingCalls {
		for _, c := range []struct {
			opts          []simba.ScheduleOption
			timeout, want time.Duration
		}{
			{nil, time.Hour, 20 * time.Second},
			{nil, 30 * time.Second, 15 * time.Second},
			{nil, 2 * time.Second, time.Second},
			{nil, -time.Second, 7 * time.Second}, // as after SIGTERM
			{[]simba.ScheduleOption{simba.Drain(25 * time.Second)}, 30 * time.Second, 25 * time.Second},
			{[]simba.ScheduleOption{simba.Drain(0)}, 30 * time.Second, 0},
		} {
			t.Run(fmt.Sprint(name, "/", c.timeout, "/", len(c.opts)), func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					cancelled := make(chan time.Time, 1)
					end := start(env.start().Client, func(ctx context.Context, _ *simba.Term) error {
						<-ctx.Done()
						cancelled <- time.Now()
						return ctx.Err()
					}, c.opts...)
					time.Sleep(time.Minute)
					began := time.Now()
					ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
					defer cancel()
					if err := end(ctx); err != nil {
						t.Error(err)
					}
					want := c.want
					if name == "Close during a drain" && c.opts == nil { // the step-down has no deadline
						want = min(want, 7*time.Second)
					}
					if got := (<-cancelled).Sub(began).Round(time.Millisecond); got != want {
						t.Errorf("the run was cancelled after %v, want %v", got, want)
					}
				})
			})
		}
	}
}

func TestScheduleDoesNotWaitForAStoreThatIsSilentAboutNotes(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		silent := teststore.Filter(teststore.Basic(env.store), func(msg actor.Message) bool {
			_, isNote := msg.(*backend.NoteRequest)
			return !isNote
		})
		c := must(env.open(t.Context(), silent))
		defer c.Close(t.Context())
		var runs atomic.Int32
		began := time.Now()
		for i, when := range []simba.When{simba.Rate(time.Hour), simba.Every(time.Hour), simba.Cron("1 * * * *", "UTC")} {
			must(c.Schedule(fmt.Sprint("job-", i), when, func(context.Context, *simba.Term) error {
				runs.Add(1)
				return nil
			}))
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("Schedule took %v, want no wait", took)
		}
		time.Sleep(2 * time.Minute)
		if runs.Load() != 3 {
			t.Errorf("%d runs, want 3", runs.Load())
		}
	})
}

// Stop reads the notes of the job in order to remove them. It gives that up if the read fails.
func TestStopDoesNotWaitAfterAFailedRead(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var isStopping atomic.Bool
		var refused atomic.Int32
		store := teststore.Intercept(env.store, teststore.Before(func(_ context.Context, call *teststore.Call) error {
			if isStopping.Load() && call.Method == "ReadNotes" {
				refused.Add(1)
				return errUnavailable
			}
			return nil
		}))
		c := must(env.open(t.Context(), store))
		defer c.Close(t.Context())
		s := must(c.Schedule("job", simba.Rate(time.Hour), noTask))
		time.Sleep(time.Minute + time.Second)
		isStopping.Store(true)
		began := time.Now()
		if err := s.Stop(t.Context()); err != nil || time.Since(began) != 0 || refused.Load() == 0 {
			t.Errorf("Stop returned %v after %v and %d failed reads, want nil immediately after a failed read",
				err, time.Since(began), refused.Load())
		}
		if env.wait(); env.holder("job").Held {
			t.Error("the lease is still held")
		}
	})
}

// With a checkpoint, the note of the tick stays, so Stop ends with the write of the record.
func TestStopOfAJobWithACheckpointIsPrompt(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		s := must(env.openDirectly().Schedule("job", simba.Rate(time.Hour), func(ctx context.Context, term *simba.Term) error {
			must(0, term.SaveCheckpoint(ctx, []byte("7")))
			return nil
		}))
		time.Sleep(time.Minute + time.Second)
		began := time.Now()
		if err := s.Stop(t.Context()); err != nil || time.Since(began) != 0 {
			t.Errorf("Stop returned %v after %v, want nil immediately", err, time.Since(began))
		}
	})
}

// lossAnswers passes the answers of a store on, and adds a loss of notes to each new session.
type lossAnswers struct {
	actor.Ref
	at time.Time
}

func (l lossAnswers) Tell(msg actor.Message) {
	if m, ok := msg.(*backend.OpenAnswer); ok {
		m.Grant.SinceLoss = time.Since(l.at)
	}
	l.Ref.Tell(msg)
}

// The store shows no tick since midnight, and the next leader begins at 00:25.
func TestNoTickFromBeforeALossIsMadeUpFor(t *testing.T) {
	reports := map[string]func(*backend.OpenRequest, time.Time){
		"grant": func(r *backend.OpenRequest, at time.Time) { r.ReplyTo = lossAnswers{r.ReplyTo, at} },
		"warning": func(r *backend.OpenRequest, _ time.Time) {
			r.WarnTo.Tell(&backend.StoreWarning{Cause: "data", Text: "restored"})
		},
	}
	for _, when := range []simba.When{simba.Cron("*/10 * * * *", "UTC"), simba.Rate(10 * time.Minute)} {
		for _, c := range []struct {
			report string
			lossAt time.Duration
			opts   []simba.ScheduleOption
			want   string
			lost   int
		}{
			{"grant", 22 * time.Minute, nil, "00:30", 1},
			{"grant", 22 * time.Minute, []simba.ScheduleOption{simba.Durable()}, "00:30", 1},
			{"grant", 15 * time.Minute, nil, "00:20 00:30", 1},
			{"grant", 5 * time.Minute, nil, "00:20 00:30", 0},
			{"grant", 22 * time.Minute, []simba.ScheduleOption{simba.Reliable()}, "00:20 00:30", 0},
			{"warning", 0, nil, "00:30", 1},
		} {
			t.Run(fmt.Sprint(when, "/", c.report, "/", c.lossAt, "/", len(c.opts)), func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					lossAt := time.Now().Add(c.lossAt)
					first := must(env.open(t.Context(), env.store))
					must(first.Schedule("job", when, noTask, c.opts...))
					time.Sleep(time.Minute)
					must(0, first.Close(t.Context()))
					time.Sleep(24 * time.Minute)

					events := eventLog{wait: env.wait}
					next := must(env.open(t.Context(), teststore.Observe(env.store, func(msg actor.Message) {
						if r, ok := msg.(*backend.OpenRequest); ok {
							reports[c.report](r, lossAt)
						}
					})))
					defer next.Close(t.Context())
					must(0, next.Subscribe(events.add))
					var ticks textLog
					must(next.Schedule("job", when, func(ctx context.Context, _ *simba.Term) error {
						ticks.add(simba.TickOf(ctx).Time.Format("15:04"))
						return nil
					}, c.opts...))
					time.Sleep(6 * time.Minute)
					if got := ticks.String(); got != c.want {
						t.Errorf("the ticks %s have run, want %s", got, c.want)
					}
					if lost := eventsOf[observe.TickLost](&events); len(lost) != c.lost {
						t.Errorf("got the events %+v, want %d", lost, c.lost)
					}
				})
			})
		}
	}
}

func TestDrainGivesADeadStoreNoTime(t *testing.T) {
	for _, work := range []time.Duration{0, 3 * time.Second} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start(simba.WithLease(time.Minute), simba.WithRenewInterval(interval))
			must(p.Schedule("job", simba.Rate(time.Hour), lasting(time.Second+work)))
			time.Sleep(time.Second + time.Millisecond)
			p.store.inject(hang)
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			began := time.Now()
			if err := p.Close(ctx); err == nil || time.Since(began) > work+interval+time.Second { // it looks once a second
				t.Errorf("Close returned %v after %v, want an error within %v", err, time.Since(began), work+interval+time.Second)
			}
		})
	}
}

func TestEveryDoesNotRepeatARunThatItHasFinishedInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int32
		p := simbatest.New(t).Start("a")
		must(p.Schedule("job", simba.Every(time.Hour), func(context.Context, *simba.Term) error {
			runs.Add(1)
			time.Sleep(3 * time.Second)
			return nil
		}))
		time.Sleep(2 * time.Second)
		p.Disconnect()
		time.Sleep(time.Minute)
		p.Reconnect()
		for want, wait := range []time.Duration{58 * time.Minute, 2 * time.Minute} {
			time.Sleep(wait)
			if got := int(runs.Load()); got != want+1 {
				t.Errorf("got %d runs, want %d", got, want+1)
			}
		}
	})
}

func TestEveryRepeatsARunThatAnOutageHasCancelled(t *testing.T) {
	results := map[string]error{"cancelled": context.Canceled, "nil": nil, "other": io.ErrClosedPipe}
	for name, result := range results {
		for _, cleanUp := range []time.Duration{0, time.Second, 2 * time.Minute} {
			t.Run(fmt.Sprint(name, "/", cleanUp), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var runs atomic.Int32
					p := simbatest.New(t).Start("a")
					must(p.Schedule("job", simba.Every(time.Hour), func(ctx context.Context, _ *simba.Term) error {
						if runs.Add(1) > 1 {
							return nil
						}
						<-ctx.Done()
						time.Sleep(cleanUp)
						return result
					}))
					time.Sleep(2 * time.Second)
					p.Disconnect()
					time.Sleep(time.Minute)
					p.Reconnect()
					time.Sleep(30 * time.Minute)
					if got := runs.Load(); got != 2 {
						t.Errorf("got %d runs, want 2", got)
					}
				})
			})
		}
	}
}

func TestLogSaysThatEveryRepeatsARunThatWasCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testlog.Buffer
		p := simbatest.New(t).Start("a", simba.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		must(p.Schedule("job", simba.Every(time.Hour), func(ctx context.Context, _ *simba.Term) error {
			<-ctx.Done()
			return ctx.Err()
		}))
		time.Sleep(time.Minute)
		must(0, p.Close(t.Context()))
		if text := log.String(); !strings.Contains(text, "it will be repeated") || strings.Contains(text, "is lost") {
			t.Errorf("got the log:\n%s", text)
		}
	})
}
