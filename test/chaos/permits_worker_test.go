package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
)

// Like upgrade_worker_test.go, this file is also compiled into the chaos command of the last release.

const (
	permitCommand      = "permit-worker"
	manyReadersCommand = "permit-worker-with-readers"

	permitLimit = 2
)

func init() {
	readers := map[string]int{permitCommand: 0, manyReadersCommand: 5}
	if len(os.Args) < 2 {
		return
	}
	if n, ok := readers[os.Args[1]]; ok {
		if err := usePermits(os.Args[2:], n); err != nil {
			panic(err)
		}
		os.Exit(0)
	}
}

// usePermits is a worker. Its arguments are those of runWorker. It has this many further
// clients that only read.
func usePermits(args []string, readers int) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	lease, invalid := time.ParseDuration(args[3])
	journal, err := os.OpenFile(args[2], os.O_WRONLY|os.O_APPEND, 0)
	if err := errors.Join(invalid, err); err != nil {
		return err
	}
	defer journal.Close()
	store, closeStore, err := openStore(ctx, args[0], args[1])
	if err != nil {
		return err
	}
	defer closeStore()
	client, err := simba.Open(ctx, store, simba.WithLease(lease))
	if err != nil {
		return err
	}
	hold := func(kind string) simba.TaskFunc {
		return func(_ context.Context, t *simba.Term) error {
			first := actor.SystemClock{}.Now()
			time.Sleep(random.Duration(300 * time.Millisecond))
			if last := (actor.SystemClock{}).Now(); t.Valid() {
				fmt.Fprintln(journal, kind, first, last)
			}
			return nil
		}
	}
	withPermit := func(s *simba.Semaphore, kind string) func() error {
		return func() error {
			return s.WithPermit(ctx, func(ctx context.Context, _ int, t *simba.Term) error { return hold(kind)(ctx, t) })
		}
	}
	rw, semaphore := client.RWLock("schema"), client.Semaphore("exports", permitLimit)
	uses := []func() error{
		func() error {
			return errors.Join(rw.WithRLock(ctx, hold("read")), rw.WithRLock(ctx, hold("read")), rw.WithLock(ctx, hold("write")))
		},
		withPermit(semaphore, "permit"),
		withPermit(semaphore.Unordered(), "mixed"),
		withPermit(client.Semaphore("vendor", permitLimit).Unordered(), "unordered"),
	}
	for range readers {
		reader, err := simba.Open(ctx, store, simba.WithLease(lease))
		if err != nil {
			return err
		}
		defer reader.Close(context.Background())
		uses = append(uses, func() error { return reader.RWLock("schema").WithRLock(ctx, hold("read")) })
	}
	var users sync.WaitGroup
	for _, use := range uses {
		users.Go(func() {
			for parent := os.Getppid(); ctx.Err() == nil && os.Getppid() == parent; {
				if err := use(); err != nil {
					fmt.Fprintln(os.Stderr, err)
				}
			}
		})
	}
	users.Wait()
	return client.Close(context.Background())
}
