package programs_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/simba-go/simba"
)

// A workerKey is a run that outlasts its Drain during Close, because its worker has an endless key.
type workerKey struct {
	worker     string        // one of workers
	runDrain   time.Duration // of the schedule
	keyDrain   time.Duration
	otherDrain time.Duration // of an idle schedule
	deadline   time.Duration // of Close, after runDrain; zero for none, negative for a cancelled context
	late       bool          // the key begins one second before the run is cancelled
}

// workers says which context the worker has, and whether the run holds a lock.
var workers = []string{"run", "run, locked", "term", "term, locked", "lock, locked", "term of a key"}

// workerKeys returns all combinations.
func workerKeys() (grid []workerKey) {
	const s = time.Second
	for _, worker := range workers {
		for _, key := range []time.Duration{0, 2 * s, 8 * s, 60 * s} {
			for _, other := range []time.Duration{0, 26 * s, 600 * s} {
				for _, deadline := range []time.Duration{0, -1, 4 * s, 20 * s} {
					grid = append(grid,
						workerKey{worker, 0, key, other, deadline, false},
						workerKey{worker, 20 * s, key, other, deadline, false},
						workerKey{worker, 20 * s, key, other, deadline, true})
				}
			}
		}
	}
	return grid
}

func (w workerKey) name() string {
	return fmt.Sprintf("worker/%s/run %v, key %v, other %v/deadline %v, late %v",
		w.worker, w.runDrain, w.keyDrain, w.otherDrain, w.deadline, w.late)
}

// measure returns for how long the key may work after Close, and how long the run's term lasts after
// that. A run overlaps that of the next leader exactly if its cleanup needs more than the second time.
func (w workerKey) measure() map[string]float64 {
	const untilClose = 7 * time.Second
	c := newCluster(program{})
	store, disconnect := c.connect(nil)
	defer disconnect()
	client := c.open(store, slog.DiscardHandler)

	var running sync.WaitGroup
	var cancelledAt, termEndedAt time.Time
	run := func(ctx context.Context, term *simba.Term) error {
		running.Go(func() {
			<-term.Context().Done()
			termEndedAt = time.Now()
		})
		return w.work(ctx, client, term, func(ctx context.Context) error {
			if w.late {
				c.sleepUntil(untilClose + w.runDrain - time.Second)
			}
			options := simba.OnceOptions{Drain: w.keyDrain}
			_, err := client.OnceWith(ctx, "export", "customer", options, func(ctx context.Context, _ *simba.Term) error {
				<-ctx.Done()
				cancelledAt = time.Now()
				<-term.Context().Done()
				return ctx.Err()
			})
			return err
		})
	}
	idle := func(context.Context, *simba.Term) error { return nil }
	daily := simba.Rate(24 * time.Hour)
	must(client.Schedule("exports", daily, run, simba.Retry(5, time.Minute), simba.Drain(w.runDrain)))
	must(client.Schedule("backup", daily, idle, simba.Drain(w.otherDrain)))

	c.sleepUntil(untilClose)
	closedAt := time.Now()
	ctx, cancel := w.closeContext()
	defer cancel()
	client.Close(ctx) // it may give up before the key is cancelled
	check(client.Close(context.Background()))
	running.Wait()
	if cancelledAt.IsZero() {
		panic("the key has not run: " + w.name())
	}
	return map[string]float64{
		"seconds for a key":     cancelledAt.Sub(closedAt).Seconds(),
		"seconds for a cleanup": max(termEndedAt.Sub(cancelledAt), 0).Seconds(),
	}
}

// work calls worker on a new goroutine, with the context that w names, and waits for it.
func (w workerKey) work(ctx context.Context, client *simba.Client, term *simba.Term, worker func(context.Context) error) error {
	await := func(ctx context.Context) error {
		result := make(chan error)
		go func() { result <- worker(ctx) }()
		return <-result
	}
	switch w.worker {
	case "run":
		return await(ctx)
	case "term":
		return await(term.Context())
	case "term of a key":
		options := simba.OnceOptions{Drain: 3 * time.Second}
		_, err := client.OnceWith(ctx, "batch", "all", options, func(_ context.Context, key *simba.Term) error {
			return await(key.Context())
		})
		return err
	}
	lock := must(client.Lock(ctx, "archive"))
	defer lock.Release(ctx)
	locked := lock.Context()
	switch w.worker {
	case "run, locked":
		return await(ctx)
	case "term, locked":
		return await(term.Context())
	}
	return await(locked)
}

func (w workerKey) closeContext() (context.Context, context.CancelFunc) {
	switch {
	case w.deadline < 0:
		return cancelled(), func() {}
	case w.deadline == 0:
		return context.Background(), func() {}
	}
	return context.WithTimeout(context.Background(), w.runDrain+w.deadline)
}
