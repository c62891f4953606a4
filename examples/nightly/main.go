// Nightly sends each customer an invoice at three in the morning, from one of the replicas that use
// the store in SIMBA_STORE. It is the program of docs/recipes/nightly-job.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"
	_ "time/tzdata"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/backend/registry"
	_ "github.com/simba-go/simba/backend/sqlite"
)

var customers = []string{"acme", "globex", "initech"}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	store, err := registry.Open(ctx, os.Getenv("SIMBA_STORE"))
	if err != nil {
		return err
	}
	defer store.Close()
	client, err := simba.Open(ctx, store, simba.WithEnvironment())
	if err != nil {
		return err
	}
	defer client.Close(ctx)

	if err := scheduleInvoices(client, printInvoice); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// A sendFunc sends one invoice. It should pass key on as an idempotency key.
type sendFunc func(ctx context.Context, key string) error

func printInvoice(_ context.Context, key string) error {
	_, err := fmt.Println("sent invoice", key)
	return err
}

func scheduleInvoices(client *simba.Client, send sendFunc) error {
	sendAll := func(ctx context.Context, _ *simba.Term) error {
		night, err := nightOf(simba.TickOf(ctx).Time) // the same in each attempt
		if err != nil {
			return err
		}
		var failures []error
		for _, customer := range customers {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			key := night + "/" + customer
			if err := sendOnce(ctx, client, key, send); err != nil {
				failures = append(failures, fmt.Errorf("invoice %s: %w", key, err))
			}
		}
		return errors.Join(failures...)
	}
	_, err := client.Schedule("invoices", simba.Cron("0 3 * * *", "Europe/Berlin"), sendAll,
		simba.Retry(5, time.Minute), simba.RunTimeout(time.Hour), simba.Drain(10*time.Minute))
	return err
}

// sendOnce waits five minutes for an invoice, even if send ignores its context. Such a call continues
// and keeps its key, so that a retry does not send the invoice again meanwhile.
func sendOnce(ctx context.Context, client *simba.Client, key string, send sendFunc) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	result := make(chan error, 1)
	go func() {
		defer func() {
			if value := recover(); value != nil {
				result <- fmt.Errorf("panic: %v\n%s", value, debug.Stack())
			}
		}()
		keep := simba.OnceOptions{Keep: 30 * 24 * time.Hour}
		_, err := client.OnceWith(ctx, "invoice", key, keep, func(ctx context.Context, t *simba.Term) error {
			t.Watchdog(20 * time.Minute) // frees the key if send never returns
			return send(ctx, key)
		})
		result <- err
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// nightOf returns the date of a tick in the zone of the schedule.
func nightOf(tick time.Time) (string, error) {
	zone, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		return "", err
	}
	return tick.In(zone).Format(time.DateOnly), nil
}
