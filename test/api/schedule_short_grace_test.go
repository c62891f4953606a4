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
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

// shortGrace is the time from SIGTERM to SIGKILL. It is too short for the drain.
const shortGrace = 3 * time.Second

// A graceCase starts a job. Its result begins the end of that job.
type graceCase func(*simbatest.Process, simba.TaskFunc) (end func())

var tenSeconds = simba.Rate(10 * time.Second)

func closerOf(p *simbatest.Process) func() { return func() { p.Close(context.Background()) } }

func closedSchedule(when simba.When, options ...simba.ScheduleOption) graceCase {
	return func(p *simbatest.Process, fn simba.TaskFunc) func() {
		must(p.Schedule("job", when, fn, append(options, simba.Reliable())...))
		return closerOf(p)
	}
}

// editedEntry ends with an edit, whose drain has no limit.
func editedEntry(p *simbatest.Process, fn simba.TaskFunc) func() {
	set := must(p.ScheduleSetWith("set", simba.Reliable()))
	set.Update([]simba.ScheduleEntry{{Name: "job", When: tenSeconds, Func: fn}})
	return func() {
		longer := []simba.ScheduleOption{simba.RunTimeout(time.Hour)}
		set.Update([]simba.ScheduleEntry{{Name: "job", When: tenSeconds, Func: fn, Options: longer}})
	}
}

// addStubborn starts a replica whose runs last until their term ends.
func (f *mortalFleet) addStubborn(start graceCase) (end func()) {
	p := f.cluster.Start(fmt.Sprint(len(f.replicas)), simba.WithLogger(f.log.logger(slog.LevelWarn)))
	f.replicas = append(f.replicas, p)
	return start(p, func(ctx context.Context, t *simba.Term) error {
		f.runs <- mortalRun{Tick: simba.TickOf(ctx), by: p}
		<-t.Done()
		return ctx.Err()
	})
}

func (f *mortalFleet) blamesTheJob() bool { return strings.Contains(f.log.String(), fatalHint) }

func TestAKillDuringAShutdownIsNoDeath(t *testing.T) {
	for name, c := range map[string]struct {
		start     graceCase
		requested bool
	}{
		"Close":     {start: closedSchedule(tenSeconds)},
		"no drain":  {start: closedSchedule(tenSeconds, simba.Drain(0))},
		"a request": {start: closedSchedule(simba.CronWithSeconds("*/10 * 12 * * *", "UTC")), requested: true},
		"Stop": {start: func(p *simbatest.Process, fn simba.TaskFunc) func() {
			s := must(p.Schedule("job", tenSeconds, fn, simba.Reliable()))
			return func() { s.Stop(context.Background()) }
		}},
		"a partition": {start: func(p *simbatest.Process, fn simba.TaskFunc) func() {
			run := func(ctx context.Context, _ int, t *simba.Term) error { return fn(ctx, t) }
			must(p.Share("job", 1, run, simba.OnSchedule(tenSeconds, simba.Reliable())))
			return closerOf(p)
		}},
		"Close during the drain of a set": {start: func(p *simbatest.Process, fn simba.TaskFunc) func() {
			edit := editedEntry(p, fn)
			return func() {
				edit()
				time.Sleep(shortGrace / 2)
				p.Close(context.Background())
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMortalFleet(t, 0, tenSeconds)
				end := f.addStubborn(c.start)
				if c.requested {
					time.Sleep(time.Second)
					must(jobs.New(f.store, simba.WithClock(testclock.New(t))).Run(t.Context(), "job", jobs.RunOptions{}))
				}
				const shutdowns, deaths = 4, 3
				for attempt := 1; attempt <= shutdowns+deaths; attempt++ {
					run := f.next(0, 39)
					if run.Attempt != attempt || f.blamesTheJob() {
						t.Fatalf("got attempt %d, want %d; the log:\n%s", run.Attempt, attempt, &f.log)
					}
					if attempt <= shutdowns {
						go end()
						time.Sleep(shortGrace)
					}
					run.by.Crash()
					end = f.addStubborn(c.start)
				}
				f.next(40, 120) // a shutdown excuses no later run
			})
		})
	}
}

// The restarts that a fatal job causes also move jobs, so a handover alone is no excuse.
func TestAKillDuringADifferentHandoverIsADeath(t *testing.T) {
	stepsDown := func(p *simbatest.Process, fn simba.TaskFunc) func() {
		s := must(p.Schedule("job", tenSeconds, fn, simba.Reliable()))
		return func() { s.StepDown(context.Background(), 0) }
	}
	for _, start := range []graceCase{stepsDown, editedEntry} {
		synctest.Test(t, func(t *testing.T) {
			f := newMortalFleet(t, 0, tenSeconds)
			for range 3 {
				handOver := f.addStubborn(start)
				run := f.next(0, 39)
				go handOver()
				time.Sleep(shortGrace)
				run.by.Crash()
			}
			f.addStubborn(start)
			f.next(40, 120)
		})
	}
}

// A job with an explicit Retry counts no deaths, so it does not record the shutdown.
func TestTheRecordOfAShutdownDoesNotDelayClose(t *testing.T) {
	timeToClose := func(outage time.Duration, option simba.ScheduleOption) (took time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			p := simbatest.New(t).Start("a", simba.WithLogger(slog.New(slog.DiscardHandler)))
			must(p.Schedule("job", tenSeconds, func(context.Context, *simba.Term) error {
				time.Sleep(4 * time.Second)
				return nil
			}, simba.Reliable(), option))
			time.Sleep(time.Second)
			if outage > 0 {
				p.Disconnect()
				defer time.AfterFunc(outage, p.Reconnect).Stop()
			}
			began := time.Now()
			p.Close(context.Background())
			took = time.Since(began)
		})
		return took
	}
	const batching = 2 * time.Millisecond // any write waits that long for a call that is under way
	for _, outage := range []time.Duration{0, 2 * time.Second, time.Hour} {
		got, want := timeToClose(outage, simba.Jitter(0)), timeToClose(outage, simba.Retry(5, time.Second))
		if got > want+batching {
			t.Errorf("with an outage of %v, Close takes %v, want %v", outage, got, want)
		}
	}
}
