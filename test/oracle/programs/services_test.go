package programs_test

import (
	"context"
	"fmt"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// A service is a program that begins with one replica, and has its own course of events.
type service struct {
	name string
	cas  bool
	run  func(*replica)
}

// services come in pairs where two releases have served different users.
var services = []service{
	{name: "stop/shutdown", run: stopAndExit(context.Background)},
	{name: "stop/shutdown after a signal", run: stopAndExit(cancelled)},
	{name: "stop/goes on", run: stopAndGoOn(context.Background)},
	{name: "stop/goes on with a cancelled context", run: stopAndGoOn(cancelled)},
	{name: "close/flush", run: closeUnderLock(200 * time.Millisecond)},
	{name: "close/short run", run: closeUnderLock(3 * time.Second)},
	{name: "close/endless run", run: closeUnderLock(time.Hour)},
	{name: "close/long batch", run: closeDuringABatch},
	{name: "monitor/idle jobs", run: monitorBeside(simba.Cron("0 3 * * *", "UTC"))},
	{name: "monitor/busy jobs", run: monitorBeside(minutely)},
	{name: "monitor/idle jobs, cas", cas: true, run: monitorBeside(simba.Cron("0 3 * * *", "UTC"))},
	{name: "monitor/busy jobs, cas", cas: true, run: monitorBeside(minutely)},
}

// runService runs one of the services, and returns the measures.
func (c *cluster) runService(service func(*replica)) map[string]float64 {
	return c.measure(func() {
		c.start("a")
		service(c.replicas["a"])
	})
}

func cancelled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func (r *replica) runAndStop(ctx context.Context) {
	s := must(r.Schedule("report", minutely, r.work("report", 0)))
	time.Sleep(150 * time.Second)
	check(s.Stop(ctx))
}

// stopAndExit is a service that defers Stop, and does not come back.
func stopAndExit(stopCtx func() context.Context) func(*replica) {
	return func(r *replica) {
		r.runAndStop(stopCtx())
		r.stop(r.label)
		time.Sleep(5 * time.Minute)
		r.ledger.add("failures noticed", float64(len(r.needAttention())))
	}
}

func stopAndGoOn(stopCtx func() context.Context) func(*replica) {
	return func(r *replica) {
		r.runAndStop(stopCtx())
		for range 20 {
			r.ledger.add("attention", float64(len(r.needAttention())))
			time.Sleep(10 * time.Second)
		}
	}
}

// closeUnderLock is a task that needs d under the context of its lock, from the start of Close.
func closeUnderLock(d time.Duration) func(*replica) {
	return func(r *replica) {
		must(r.Run("indexer", func(ctx context.Context, term *simba.Term) error {
			lock := must(r.Lock(ctx, "index"))
			defer lock.Release(ctx)
			<-ctx.Done()
			return r.work("flush", d)(lock.Context(), term)
		}))
		time.Sleep(time.Minute)
	}
}

// closeDuringABatch is a run that outlasts its Drain. Its worker has the context of a lock, and
// completes short keys that have a Drain too.
func closeDuringABatch(r *replica) {
	pay := func(ctx context.Context, _ *simba.Term) error {
		err := sleep(ctx, 3100*time.Millisecond)
		if err != nil {
			r.ledger.add("keys cut", 1)
		}
		return err
	}
	payAll := func(ctx context.Context, _ *simba.Term) error {
		failed := make(chan error)
		go func() {
			var err error
			for key := 0; err == nil; key++ {
				_, err = r.OnceWith(ctx, "pay", fmt.Sprint(key), simba.OnceOptions{Keep: time.Hour, Drain: time.Minute}, pay)
			}
			failed <- err
		}()
		return <-failed
	}
	must(r.Schedule("payments", simba.Rate(time.Hour), withLock(r, "payments", payAll), simba.Drain(time.Minute)))
	time.Sleep(time.Minute)
}

// monitorBeside wants a success of a minutely job within three minutes, beside 19 other schedules.
func monitorBeside(others simba.When) func(*replica) {
	return func(r *replica) {
		must(r.Schedule("watched", minutely, r.work("watched", 0)))
		for _, name := range jobNames("other", 19) {
			must(r.Schedule(name, others, r.work(name, 0)))
		}
		time.Sleep(90 * time.Second)
		for range 12 {
			time.Sleep(time.Minute)
			for _, job := range must(jobs.All(context.Background(), r.monitor)) {
				if job.Name == "watched" && time.Since(job.LastSuccess) > 3*time.Minute {
					r.ledger.add("false outages", 1)
				}
			}
		}
	}
}
