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

const (
	limiterCommand = "limiter-worker"
	limiterFailure = "failed" // in the journal

	limiterStep  = 100 * time.Millisecond
	limiterBurst = 5
)

func init() {
	if len(os.Args) > 1 && os.Args[1] == limiterCommand {
		if err := useLimiter(os.Args[2:]); err != nil {
			panic(err)
		}
		os.Exit(0)
	}
}

// useLimiter is a worker that asks for far more calls than the rate allows. Its arguments are those of
// runWorker. Its journal has the start and the return of each call that has passed or failed.
func useLimiter(args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	lease, invalid := time.ParseDuration(args[3])
	journal, err := os.OpenFile(args[2], os.O_WRONLY|os.O_APPEND, 0)
	if err := errors.Join(invalid, err); err != nil {
		return err
	}
	defer journal.Close()
	store, closeStore, err := openStore(context.Background(), args[0], args[1])
	if err != nil {
		return err
	}
	defer closeStore()
	client, err := simba.Open(context.Background(), store, simba.WithLease(lease))
	if err != nil {
		return err
	}
	mail, parent := client.Limiter("mail", 1, limiterStep, limiterBurst), os.Getppid()
	var callers sync.WaitGroup
	for kind, call := range map[string]func(context.Context, string) error{"allow": mail.Allow, "wait": mail.Wait} {
		callers.Go(func() {
			for ; ctx.Err() == nil && os.Getppid() == parent; time.Sleep(limiterStep / 10) {
				first := actor.SystemClock{}.Now()
				switch err := call(ctx, "sender"); {
				case err == nil:
					fmt.Fprintln(journal, kind, first, actor.SystemClock{}.Now())
				case !errors.Is(err, simba.ErrRateLimited) && ctx.Err() == nil:
					fmt.Fprintln(journal, limiterFailure, first, actor.SystemClock{}.Now())
					fmt.Fprintln(os.Stderr, err)
				}
			}
		})
	}
	callers.Wait()
	return client.Close(context.Background())
}
