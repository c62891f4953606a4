package main

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// fleetPace is the time between two operations of a replica.
const fleetPace = 100 * time.Millisecond

// fleet describes the replicas of a service, which share an election and work at a steady pace. Its
// figures are the costs of one operation at the server, and should not grow with the replicas.
type fleet struct {
	replicas int
	// operation is what a replica does with a new name. If it is nil, the replicas are idle, and one
	// second of one replica counts as an operation.
	operation func(ctx context.Context, c *simba.Client, name string) error
}

func (f fleet) measurement() measurement {
	return measurement{run: f.run, once: true, onlySimba: true, server: true, clients: f.replicas, rounds: 1}
}

func completeKey(ctx context.Context, c *simba.Client, key string) error {
	nothing := func(context.Context, *simba.Term) error { return nil }
	_, err := c.OnceWith(ctx, "bench", key, simba.OnceOptions{Keep: keep}, nothing)
	return err
}

func lockAndUnlock(ctx context.Context, c *simba.Client, name string) error {
	l, err := c.Lock(ctx, name)
	if err != nil {
		return err
	}
	return l.Release(ctx)
}

// replica is one process of a fleet.
type replica struct {
	store  closableStore
	client *simba.Client
}

func (r *replica) open(ctx context.Context, s *store) error {
	opened, err := s.open(ctx)
	if err != nil {
		return err
	}
	r.store = opened
	if r.client, err = simba.Open(ctx, r.store, simba.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
		return err
	}
	_, err = r.client.Elect("fleet", simba.Listener{})
	return err
}

// close closes what open has opened.
func (r *replica) close() (err error) {
	if r.client != nil {
		err = r.client.Close(context.Background())
	}
	if r.store != nil {
		err = errors.Join(err, r.store.Close())
	}
	return err
}

func (f fleet) run(ctx context.Context, c config, s *store, _ library) (_ figures, err error) {
	replicas := make([]replica, f.replicas)
	defer func() {
		err = errors.Join(err, forEach(f.replicas, func(i int) error { return replicas[i].close() }))
	}()
	if err := forEach(f.replicas, func(i int) error { return replicas[i].open(ctx, s) }); err != nil {
		return nil, err
	}
	if _, err := f.work(ctx, replicas, c.settle); err != nil {
		return nil, err
	}
	before, err1 := loadOf(ctx, s)
	operations, err2 := f.work(ctx, replicas, c.observe/2)
	after, err3 := loadOf(ctx, s)
	return figures{
		"calls/op":     (after.calls - before.calls) / operations,
		"wake-ups/op":  float64(after.wakeUps-before.wakeUps) / operations,
		"server ms/op": milliseconds(after.cpu-before.cpu) / operations,
	}, errors.Join(err1, err2, err3)
}

// work lets the replicas work for about this time, and returns the number of their operations.
func (f fleet) work(ctx context.Context, replicas []replica, length time.Duration) (float64, error) {
	if f.operation == nil {
		sleep(ctx, length)
		return length.Seconds() * float64(f.replicas), ctx.Err()
	}
	each := max(1, int(length/fleetPace))
	group, ctx := errgroup.WithContext(ctx)
	for _, r := range replicas {
		group.Go(func() error {
			sleep(ctx, rand.N(fleetPace)) // replicas do not work in step
			ticker := time.NewTicker(fleetPace)
			defer ticker.Stop()
			for range each {
				if err := f.operation(ctx, r.client, strconv.FormatInt(lastKey.Add(1), 10)); err != nil {
					return err
				}
				<-ticker.C
			}
			return nil
		})
	}
	return float64(each * f.replicas), group.Wait()
}

// load is what a server has done since its start.
type load struct {
	calls   float64
	wakeUps int64
	cpu     time.Duration
}

func loadOf(ctx context.Context, s *store) (load, error) {
	calls, err1 := s.calls(ctx)
	wakeUps, err2 := testprocess.WakeUps(s.server.Pid())
	cpu, _, err3 := testprocess.Usage(s.server.Pid())
	return load{calls, wakeUps, cpu}, errors.Join(err1, err2, err3)
}
