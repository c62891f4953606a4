package programs_test

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba"
)

// runTime is the duration of most work. It exceeds the wait of Close with a cancelled context.
const runTime = 20 * time.Second

var minutely = simba.Cron("* * * * *", "UTC")

func startTask(r *replica) {
	must(r.Run("task", repeat(r.work("task", runTime))))
}

// startWaiter starts a task that ignores its context while it waits for a lock which is never free.
// The replica also has a schedule that is never due.
func startWaiter(r *replica) {
	must(r.Schedule("nightly", simba.Cron("0 3 * * *", "UTC"), r.work("nightly", 0), r.schedule...))
	must(r.Run("waiter", func(ctx context.Context, term *simba.Term) error {
		work := r.work("waiter", time.Second)
		if err := work(ctx, term); err != nil {
			return err
		}
		return r.WithLock(context.Background(), takenLock, work)
	}))
}

func startPlain(r *replica) {
	must(r.Schedule("plain", minutely, r.work("plain", runTime), r.schedule...))
}

func startFrequent(r *replica) {
	for _, name := range jobNames("frequent", 2) {
		must(r.Schedule(name, simba.Rate(5*time.Second), r.work(name, time.Second), r.schedule...))
	}
}

// startStopped starts a schedule that the program ends before the trouble begins.
func startStopped(r *replica) {
	remaining := r.until(troubleTime - 40*time.Second)
	if remaining <= 0 {
		return
	}
	s := must(r.Schedule("stopped", minutely, r.work("stopped", time.Second), r.schedule...))
	time.AfterFunc(remaining, func() { check(s.Stop(context.Background())) })
}

// startDurable starts enough jobs with the same tick to make calls to the store queue up.
func startDurable(r *replica) {
	options := append(slices.Clone(r.schedule), simba.Durable())
	for _, name := range jobNames("durable", 12) {
		must(r.Schedule(name, minutely, r.work(name, runTime), options...))
	}
}

// startShare joins a group. With options for schedules, its partitions run on a schedule.
func startShare(r *replica) {
	var options []simba.ShareOption
	if len(r.schedule) > 0 {
		options = append(options, simba.OnSchedule(minutely, r.schedule...))
	}
	names := jobNames("share", 2)
	must(r.Share("share", len(names), func(ctx context.Context, i int, term *simba.Term) error {
		work := r.work(names[i], runTime)
		if len(options) == 0 {
			work = repeat(work)
		}
		return work(ctx, term)
	}, options...))
}

// startBatch starts many workers that call Once for a few keys each, when the trouble begins.
func startBatch(r *replica) {
	if r.label != "a" {
		return
	}
	for _, worker := range jobNames("batch", 100) {
		time.AfterFunc(r.until(troubleTime), func() {
			began := time.Now()
			for _, key := range jobNames(worker, 3) {
				// A call that fails counts as missing work.
				r.Once(context.Background(), "batch", key, r.work(key, time.Second))
			}
			r.ledger.batchTook(time.Since(began))
		})
	}
}

// jobNames returns names of the form KIND.NUMBER.
func jobNames(kind string, count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprint(kind, ".", i))
	}
	return names
}

// repeat returns a task that calls work until it fails or the task is stopped.
func repeat(work simba.TaskFunc) simba.TaskFunc {
	return func(ctx context.Context, term *simba.Term) error {
		for ctx.Err() == nil {
			if err := work(ctx, term); err != nil {
				return err
			}
		}
		return ctx.Err()
	}
}
