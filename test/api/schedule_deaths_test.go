package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

const fatalHint = "may be what kills its process"

// A mortalFleet has replicas of one job. The test decides how each run ends.
type mortalFleet struct {
	*testing.T
	store    *memory.Store
	cluster  *simbatest.Cluster
	when     simba.When
	options  []simba.ScheduleOption
	replicas []*simbatest.Process
	runs     chan mortalRun
	log      logBuffer
}

type mortalRun struct {
	simba.Tick
	by     *simbatest.Process
	result chan error
}

func newMortalFleet(t *testing.T, replicas int, when simba.When, options ...simba.ScheduleOption) *mortalFleet {
	f := &mortalFleet{T: t, store: memory.New(memory.WithClock(testclock.New(t))), when: when, options: options, runs: make(chan mortalRun, 100)}
	f.cluster = simbatest.NewCluster(t, f.store)
	for range replicas {
		f.add()
	}
	return f
}

func (f *mortalFleet) add() {
	p := f.cluster.Start(fmt.Sprint(len(f.replicas)), simba.WithLogger(f.log.logger(slog.LevelWarn)))
	f.replicas = append(f.replicas, p)
	must(p.Schedule("job", f.when, func(ctx context.Context, _ *simba.Term) error {
		run := mortalRun{simba.TickOf(ctx), p, make(chan error, 1)}
		f.runs <- run
		select {
		case err := <-run.result:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}, append(f.options, simba.Reliable(), simba.Drain(0))...))
}

// next returns the next run a second after its start, which must come within these seconds.
func (f *mortalFleet) next(least, most time.Duration) mortalRun {
	f.Helper()
	began := time.Now()
	run := within(f.T, most*time.Second, "a run", f.runs)
	if waited := time.Since(began); waited < least*time.Second {
		f.Errorf("attempt %d has begun after %v, want at least %d s", run.Attempt, waited, int(least))
	}
	time.Sleep(time.Second)
	return run
}

func (f *mortalFleet) kill(run mortalRun) {
	run.by.Crash()
	f.add()
}

func (f *mortalFleet) job() jobs.Job {
	return must(jobs.All(f.Context(), f.replicas[len(f.replicas)-1].Client))[0]
}

// killEightRuns checks the pauses, and that the job is then given up with an explanation.
func (f *mortalFleet) killEightRuns() {
	for range 3 {
		if strings.Contains(f.log.String(), fatalHint) {
			f.Error("the log blames the job too early")
		}
		f.kill(f.next(0, 20))
	}
	for _, pause := range []time.Duration{40, 80, 160, 320, 320} {
		f.kill(f.next(pause, pause+60))
	}
	time.Sleep(2 * time.Minute)
	if j := f.job(); j.State != jobs.Failed || !strings.Contains(j.Error, fatalHint) {
		f.Errorf("got %+v", j)
	}
	if !containsAll(f.log.String(), fatalHint, "deaths=8", "giving up") {
		f.Errorf("got the log:\n%s", &f.log)
	}
}

func TestAFatalTickIsSlowedAndGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMortalFleet(t, 2, simba.Rate(10*time.Second))
		f.killEightRuns()
		shown := time.Until(f.job().Next) / time.Second
		for _, p := range f.replicas { // the pause outlasts its leader
			p.Crash()
		}
		f.add()
		f.next(max(shown, 200), shown+1).result <- nil
		f.kill(f.next(0, 10))
		f.next(0, 20) // the success has ended the suspicion
	})
}

func TestAFatalRequestIsSlowedAndGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMortalFleet(t, 2, simba.CronWithSeconds("*/10 * 12 * * *", "UTC"))
		time.Sleep(time.Second)
		must(jobs.New(f.store, simba.WithClock(testclock.New(t))).Run(t.Context(), "job", jobs.RunOptions{}))
		f.killEightRuns()
	})
}

func TestRetryWithinDoesNotShortenThePauseAfterDeaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMortalFleet(t, 2, simba.Rate(10*time.Second), simba.RetryWithin(5*time.Second))
		for _, pause := range []time.Duration{0, 0, 0, 40, 80} {
			f.kill(f.next(pause, pause+60))
		}
	})
}

// An error keeps its short pause. The count goes on after it, and into the next tick.
func TestErrorsBetweenDeathsLiftNeitherPausesNorTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMortalFleet(t, 2, simba.Rate(10*time.Second))
		for deaths, pause := range []time.Duration{0, 0, 0, 40, 80, 160, 320, 320, 320, 320} {
			most := pause + 60
			if pause == 0 {
				most = 30
			}
			run := f.next(pause, most)
			if run.Attempt != 2*(deaths%8)+1 {
				t.Fatalf("got attempt %d after %d deaths", run.Attempt, deaths)
			}
			run.result <- errUnavailable
			f.kill(f.next(0, 11))
		}
	})
}

func TestATickWithoutADeathEndsTheCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMortalFleet(t, 2, simba.Rate(10*time.Second))
		for range 3 {
			f.kill(f.next(0, 20))
		}
		f.next(40, 100).result <- simba.Permanent(errUnavailable)
		f.next(0, 11).result <- simba.Permanent(errUnavailable)
		f.kill(f.next(0, 11))
		f.next(0, 20)
	})
}

func TestRunsThatDoNotCountAsDeaths(t *testing.T) {
	cutOff := func(replicas ...*simbatest.Process) {
		for _, p := range replicas {
			p.Disconnect()
			defer p.Reconnect()
		}
		time.Sleep(25 * time.Second)
	}
	none := simba.Jitter(0)
	for name, c := range map[string]struct {
		replicas int
		option   simba.ScheduleOption
		end      func(*mortalFleet, mortalRun)
	}{
		"an explicit Retry":     {2, simba.Retry(20, 0), (*mortalFleet).kill},
		"outages, one replica":  {1, none, func(f *mortalFleet, _ mortalRun) { cutOff(f.replicas...) }},
		"outages, ten replicas": {10, none, func(f *mortalFleet, _ mortalRun) { cutOff(f.replicas...) }},
		"the leader is cut off": {2, none, func(_ *mortalFleet, run mortalRun) { cutOff(run.by) }},
		"one of three is":       {3, none, func(_ *mortalFleet, run mortalRun) { cutOff(run.by) }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMortalFleet(t, c.replicas, simba.Rate(10*time.Second), c.option)
				for attempt := 1; attempt <= 15; attempt++ {
					run := f.next(0, 30)
					if run.Attempt != attempt {
						t.Fatalf("got attempt %d, want %d", run.Attempt, attempt)
					}
					time.Sleep(20 * time.Second) // all replicas have a session again
					c.end(f, run)
				}
				if strings.Contains(f.log.String(), fatalHint) {
					t.Error("the log blames the job")
				}
			})
		})
	}
}

// The run returns while its term is still valid, but its result never reaches the store.
func TestResultsThatAreCutOffDoNotAddUpToDeaths(t *testing.T) {
	for _, limit := range []time.Duration{0, 20 * time.Second} { // the second also ends the ticks
		synctest.Test(t, func(t *testing.T) {
			f := newMortalFleet(t, 2, simba.Rate(10*time.Second), simba.RetryWithin(limit))
			for range 10 {
				run := f.next(0, 15)
				run.by.Disconnect()
				run.result <- errUnavailable
				next := f.next(0, 30)
				run.by.Reconnect()
				time.Sleep(15 * time.Second) // until it has a session again
				next.result <- errUnavailable
			}
			if strings.Contains(f.log.String(), fatalHint) {
				t.Error("the log blames the job")
			}
		})
	}
}
