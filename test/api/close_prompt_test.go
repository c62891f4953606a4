package api_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// Work that watches only its lock is told to stop, and keeps the lock until it has returned.
func TestCloseStopsWorkUnderTheContextOfALock(t *testing.T) {
	lockers := map[string]func(context.Context, *simba.Client) *simba.Term{
		"Lock": func(ctx context.Context, c *simba.Client) *simba.Term { return must(c.Lock(ctx, "n")).Term },
		"LockAll": func(ctx context.Context, c *simba.Client) *simba.Term {
			return must(c.LockAll(ctx, "m", "n")).Terms()[1]
		},
		"RLock": func(ctx context.Context, c *simba.Client) *simba.Term { return must(c.RWLock("n").RLock(ctx)).Term },
	}
	for name, tt := range map[string]struct {
		drain, lockAfter, want time.Duration
		detached               bool
		firstUse               time.Duration // of the lock's context
	}{
		"no drain":            {want: interval},
		"first used in Close": {firstUse: 2 * time.Second, want: interval},
		"first used too late": {firstUse: interval + 2*time.Second, want: interval + time.Second},
		"before a drain":      {drain: time.Hour, want: time.Hour + interval},
		"during a drain":      {drain: time.Hour, lockAfter: time.Minute, want: time.Hour + interval},
		"a different context": {detached: true, want: interval},
	} {
		for call, lock := range lockers {
			t.Run(name+"/"+call, func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					c := env.openDirectly()
					must(c.Schedule("job", simba.Every(24*time.Hour), func(ctx context.Context, _ *simba.Term) error {
						if tt.detached {
							ctx = context.Background()
						}
						time.Sleep(tt.lockAfter)
						held := lock(ctx, c)
						time.Sleep(tt.firstUse)
						<-held.Done()
						err := held.EnsureValid(0)
						if call != "RLock" {
							err = errors.Join(err, held.SaveCheckpoint(context.WithoutCancel(ctx), []byte("7")))
						}
						if err != nil {
							t.Errorf("the cleanup: %v", err)
						}
						return held.Context().Err()
					}, simba.Drain(tt.drain)))
					time.Sleep(time.Second)
					began := time.Now()
					if err := c.Close(canceledContext); err != nil || time.Since(began) != tt.want+releaseWait {
						t.Errorf("Close returned %v after %v, want nil after %v", err, time.Since(began), tt.want+releaseWait)
					}
				})
			})
		}
	}
}

func TestCloseSucceedsWithWorkUnderTheContextOfALock(t *testing.T) {
	const endless = time.Hour
	for name, tt := range map[string]struct {
		work, cleanup time.Duration // the cleanup ignores all contexts
		deadline      time.Duration // of Close; zero means a cancelled context
		renew         time.Duration
	}{
		"a flush":                   {work: 200 * time.Millisecond},
		"a short run":               {work: 4900 * time.Millisecond},
		"frequent renewals":         {work: 3 * time.Second, renew: time.Second},
		"a short deadline":          {work: 3 * time.Second, deadline: 5 * time.Second},
		"a long deadline":           {work: 8 * time.Second, deadline: 20 * time.Second},
		"endless, a long cleanup":   {work: endless, cleanup: 4 * time.Second},
		"endless, a short deadline": {work: endless, cleanup: 200 * time.Millisecond, deadline: time.Second},
		"endless, a long deadline":  {work: endless, cleanup: time.Second, deadline: time.Minute},
	} {
		for _, detached := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/", detached), func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					p := env.start(simba.WithRenewInterval(cmp.Or(tt.renew, interval)))
					must(p.Run("task", func(ctx context.Context, term *simba.Term) error {
						handover := ctx.Done()
						if detached {
							ctx = context.Background()
						}
						lock := must(p.Lock(ctx, "n"))
						defer lock.Release(ctx)
						<-handover
						if err := workFor(lock.Context(), tt.work); (err != nil) != (tt.work == endless) {
							t.Errorf("the work has returned %v", err)
						}
						time.Sleep(tt.cleanup)
						if !lock.Valid() || !term.Valid() {
							t.Error("a term has ended before the task")
						}
						return nil
					}))
					time.Sleep(interval - time.Second) // little of the lease is left
					ctx, cancel := context.WithTimeout(t.Context(), tt.deadline)
					defer cancel()
					if err := p.Close(ctx); err != nil {
						t.Error(err)
					}
				})
			})
		}
	}
}

func TestCloseWaitsOnlyForDrainsThatGoOn(t *testing.T) {
	for _, runs := range []time.Duration{0, 10 * time.Minute} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			c := env.openDirectly()
			must(env.openDirectly().Lock(t.Context(), "taken"))
			must(c.Run("task", func(context.Context, *simba.Term) error {
				return c.WithLock(context.Background(), "taken", noTask)
			}))
			drainers["Close of a schedule"](c, func(ctx context.Context, _ *simba.Term) error {
				return workFor(ctx, runs)
			})
			began := time.Now()
			time.Sleep(time.Second)
			c.Close(t.Context())
			if took := time.Since(began); took < runs || took > runs+2*lease {
				t.Errorf("with a run of %v, the client has closed after %v", runs, took)
			}
		})
	}
}

// No later leader would repeat the tick, so the run keeps its lease until its key is done.
func TestRunWithoutRetryKeepsItsTermForTheDrainOfOnce(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c, result := env.openDirectly(), make(chan error, 1)
		must(c.Schedule("job", simba.Rate(time.Hour), func(ctx context.Context, term *simba.Term) error {
			err := onceWithDrain(time.Hour)(ctx, c, "item", func(ctx context.Context, _ *simba.Term) error {
				return workFor(ctx, 10*lease)
			})
			result <- errors.Join(err, term.EnsureValid(0))
			return err
		}, simba.Durable()))
		time.Sleep(time.Second)
		if err := errors.Join(c.Close(canceledContext), <-result); err != nil {
			t.Error(err)
		}
	})
}

// The last result of a plain schedule takes calls, which must not use up the time of a deferred Close.
func TestCloseHasTimeForTheLastResult(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		distant := distantStore(env, 400*time.Millisecond)
		c := must(env.open(t.Context(), distant, simba.WithRenewInterval(time.Second), simba.WithLogger(discardLogs)))
		defer c.Close(t.Context())
		must(c.Schedule("plain", simba.Every(time.Hour), func(ctx context.Context, _ *simba.Term) error {
			<-ctx.Done()
			return nil
		}))
		time.Sleep(time.Minute)
		ctx, sigterm := context.WithCancel(t.Context())
		sigterm()
		if err := c.Close(ctx); err != nil {
			t.Error(err)
		}
	})
}

// The time for which Close spares a lock's context does not count against the handover.
func TestTermOutlastsTheWaitOfCloseForALock(t *testing.T) {
	starters := map[string]func(*simba.Client, simba.TaskFunc){
		"task": func(c *simba.Client, work simba.TaskFunc) { must(c.Run("job", work)) },
		"a different context": func(c *simba.Client, work simba.TaskFunc) {
			must(c.Run("job", func(_ context.Context, term *simba.Term) error { return work(context.Background(), term) }))
		},
		"within WithLock": func(c *simba.Client, work simba.TaskFunc) {
			must(c.Run("job", func(ctx context.Context, term *simba.Term) error {
				return c.WithLock(ctx, "outer", func(ctx context.Context, _ *simba.Term) error { return work(ctx, term) })
			}))
		},
		"OnElected": func(c *simba.Client, work simba.TaskFunc) {
			must(c.Elect("job", simba.Listener{OnElected: func(ctx context.Context, term *simba.Term) { work(ctx, term) }}))
		},
		"partition": func(c *simba.Client, work simba.TaskFunc) {
			must(c.Share("job", 1, func(ctx context.Context, _ int, term *simba.Term) error { return work(ctx, term) }))
		},
		"run": func(c *simba.Client, work simba.TaskFunc) { must(c.Schedule("job", simba.Rate(time.Second), work)) },
		"run with Retry and Drain": func(c *simba.Client, work simba.TaskFunc) {
			must(c.Schedule("job", simba.Rate(time.Hour), work, simba.Retry(3, time.Second), simba.Drain(time.Second)))
		},
	}
	for name, start := range starters {
		for phase := time.Second / 2; phase < interval; phase += 2 * time.Second {
			t.Run(fmt.Sprint(name, "/", phase), func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					c := env.openDirectly()
					saved := errors.New("the work has not ended")
					start(c, func(ctx context.Context, term *simba.Term) error {
						lock := must(c.Lock(ctx, "n"))
						defer lock.Release(ctx)
						<-lock.Context().Done()
						time.Sleep(6 * time.Second)
						saved = term.SaveCheckpoint(context.WithoutCancel(ctx), []byte("7"))
						return nil
					})
					time.Sleep(time.Minute + phase)
					ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
					defer cancel()
					must(0, c.Close(ctx))
					if saved != nil {
						t.Errorf("the last checkpoint: %v", saved)
					}
				})
			})
		}
	}
}

func TestLockOfADifferentTaskDoesNotExtendAHandover(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := env.openDirectly()
		must(c.Run("locks", func(ctx context.Context, _ *simba.Term) error {
			<-must(c.Lock(ctx, "n")).Done()
			return nil
		}))
		must(c.Run("overruns", func(ctx context.Context, term *simba.Term) error {
			<-ctx.Done()
			time.Sleep(term.Remaining() + time.Millisecond)
			if term.Valid() {
				t.Error("the term has outlasted the time of its handover")
			}
			return nil
		}))
		time.Sleep(interval - time.Second)
		must(0, c.Close(t.Context()))
	})
}

func TestUnwatchedLockDoesNotExtendAHandover(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := env.openDirectly()
		must(c.Lock(context.Background(), "worker-id"))
		must(c.Run("job", func(_ context.Context, term *simba.Term) error {
			<-term.Done()
			return nil
		}))
		time.Sleep(interval - time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), lease-time.Second)
		defer cancel()
		if err := c.Close(ctx); err != nil {
			t.Error(err)
		}
	})
}

func TestOnlyARunThatWouldBeLostKeepsItsTermForTheDrainOfOnce(t *testing.T) {
	for name, c := range map[string]struct {
		options []simba.ScheduleOption
		isValid bool
	}{
		"a single attempt": {[]simba.ScheduleOption{simba.Retry(1, time.Second)}, true},
		"no drain":         {[]simba.ScheduleOption{simba.Drain(0)}, true},
		"a retry":          {[]simba.ScheduleOption{simba.Retry(2, time.Second), simba.Drain(0)}, false},
		"its own drain":    {[]simba.ScheduleOption{simba.Drain(time.Second)}, false},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				client := env.openDirectly()
				s := must(client.Schedule("job", simba.Rate(time.Hour), func(ctx context.Context, _ *simba.Term) error {
					return onceWithDrain(10*lease)(ctx, client, "item", untilDone)
				}, c.options...))
				time.Sleep(time.Second)
				term := s.Term()
				go s.StepDown(t.Context(), time.Hour)
				if time.Sleep(5 * lease); term.Valid() != c.isValid {
					t.Errorf("the term is valid: %t, want %t", term.Valid(), c.isValid)
				}
			})
		})
	}
}
