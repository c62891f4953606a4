package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/simbatest"
)

func TestRetryAndDrainOverrideReliable(t *testing.T) {
	daily := simba.Cron("@daily", "UTC")
	for want, c := range map[string]struct {
		when   simba.When
		option simba.ScheduleOption
	}{
		"Retry(8, 10s) Drain(20s)":     {daily, simba.RetryWithin(time.Hour)},
		"Retry(3, 1m0s) Drain(20s)":    {daily, simba.Retry(3, time.Minute)},
		"Retry(8, 10s) Drain(1m0s)":    {daily, simba.Drain(time.Minute)},
		"Retry(96, 312.5ms) Drain(0s)": {simba.Rate(10 * time.Second), simba.Drain(0)},
		"Retry(0, 0s) Drain(20s)":      {simba.Every(time.Minute), simba.Jitter(time.Second)},
	} {
		for _, order := range [][]simba.ScheduleOption{{simba.Reliable(), c.option}, {c.option, simba.Reliable()}} {
			var options schedule.Options
			for _, set := range order {
				set(&options)
			}
			p := must(schedule.NewPlan("", schedule.When(c.when), options))
			if got := fmt.Sprintf("Retry(%d, %v) Drain(%v)", p.Attempts, p.Backoff, p.Drain); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
	if simba.CheckSchedule(daily, simba.Retry(0, 0), simba.Reliable()) == nil {
		t.Error("Reliable hides an invalid Retry")
	}
}

// A flakyJob fails in its first run, and then until the fault is over.
type flakyJob struct {
	fault time.Duration

	mu        sync.Mutex
	faultEnd  time.Time
	firstTick time.Time
	wait      time.Duration // from faultEnd to the first success
	successes []simba.Tick
}

func (j *flakyJob) run(ctx context.Context, _ *simba.Term) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.faultEnd.IsZero() {
		j.faultEnd, j.firstTick = time.Now().Add(j.fault), simba.TickOf(ctx).Time
	}
	if !time.Now().After(j.faultEnd) {
		return errUnavailable
	}
	if j.successes == nil {
		j.wait = time.Since(j.faultEnd)
	}
	j.successes = append(j.successes, simba.TickOf(ctx))
	return nil
}

// wantRecovery checks the wait after the fault, and that a success has covered each tick so far.
func (j *flakyJob) wantRecovery(t *testing.T, interval, atLeast, atMost time.Duration) {
	t.Helper()
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.wait < atLeast || j.wait > atMost {
		t.Errorf("the job has waited %v after the fault, want %v to %v", j.wait, atLeast, atMost)
	}
	covered := 0
	for _, tick := range j.successes {
		covered += 1 + tick.Skipped
	}
	if ticks := 1 + int(time.Since(j.firstTick)/interval); covered != ticks {
		t.Errorf("successes cover %d of %d ticks", covered, ticks)
	}
}

func TestReliableJobContinuesSoonAfterAFault(t *testing.T) {
	const takeover = 20 * time.Second
	for _, interval := range []time.Duration{2 * time.Second, 10 * time.Second, time.Minute, 5 * time.Minute, time.Hour} {
		firstPause := min(interval/32, 10*time.Second)
		for name, c := range map[string]struct{ lasts, limit time.Duration }{
			"crash":         {0, takeover + firstPause},
			"one failure":   {0, firstPause},
			"many failures": {8 * time.Minute, 32 * firstPause},
		} {
			t.Run(fmt.Sprint(interval, " ", name), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					cluster, job := simbatest.New(t), &flakyJob{fault: c.lasts}
					for _, label := range []string{"a", "b", "c"} {
						p := cluster.Start(label, simba.WithLogger(slog.New(slog.DiscardHandler)))
						must(p.Schedule("job", simba.Rate(interval), func(ctx context.Context, term *simba.Term) error {
							err := job.run(ctx, term)
							if err != nil && name == "crash" {
								p.Crash()
							}
							return err
						}, simba.Reliable()))
					}
					time.Sleep(c.lasts + c.limit.Round(time.Minute) + 61*time.Second)
					job.wantRecovery(t, interval, 0, c.limit+time.Second)
				})
			})
		}
	}
}

func TestReliableFitsEachEntryAndPartition(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var frequent, rare, partition flakyJob
		p := env.start()
		err := must(p.ScheduleSetWith("reports", simba.Reliable())).Update([]simba.ScheduleEntry{
			{Name: "frequent", When: simba.Rate(32 * time.Second), Func: frequent.run},
			{Name: "rare", When: simba.Rate(time.Hour), Func: rare.run},
		})
		if err != nil {
			t.Fatal(err)
		}
		must(p.Share("stock", 1, func(ctx context.Context, _ int, term *simba.Term) error {
			return partition.run(ctx, term)
		}, simba.OnSchedule(simba.Rate(128*time.Second), simba.Reliable())))
		time.Sleep(90 * time.Second)
		frequent.wantRecovery(t, 32*time.Second, time.Second, 2*time.Second)
		rare.wantRecovery(t, time.Hour, 10*time.Second, 11*time.Second)
		partition.wantRecovery(t, 128*time.Second, 4*time.Second, 5*time.Second)
	})
}

// Reliable gives a daily job 8 attempts. After two minutes, the second form has used 9.
func TestRolloutToReliableKeepsAWaitingRetry(t *testing.T) {
	const day = 24 * time.Hour
	for _, former := range []simba.ScheduleOption{simba.Retry(5, time.Minute), simba.Retry(50, 900*time.Millisecond)} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			job := &flakyJob{fault: 2 * time.Minute}
			old := must(env.start().Schedule("job", simba.Rate(day), job.run, former))
			time.Sleep(job.fault)
			must(env.start().Schedule("job", simba.Rate(day), job.run, simba.Reliable()))
			if err := old.Stop(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			job.wantRecovery(t, day, 0, 30*time.Second)
		})
	}
}

func TestDrainOfZeroIsAnEditOfTheDefault(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		set := must(env.start().ScheduleSet("reports"))
		tokenWith := func(options ...simba.ScheduleOption) uint64 {
			entry := simba.ScheduleEntry{Name: "a", When: simba.Rate(time.Hour), Options: options, Func: noTask}
			if err := set.Update([]simba.ScheduleEntry{entry}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			return env.holder("reports.a").Token
		}
		if before, after := tokenWith(), tokenWith(simba.Drain(0)); before == 0 || after <= before {
			t.Errorf("the token was %d, and is %d; want a new term", before, after)
		}
	})
}
