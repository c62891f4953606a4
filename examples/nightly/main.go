// Nightly sends each customer an invoice at three in the morning, from one of the replicas that use
// the store in SIMBA_STORE. To try it, request a run from a second terminal with the same variable:
//
//	export SIMBA_STORE="sqlite:$PWD/leases.db"
//	go run ./examples/nightly
//	simba jobs run invoices --wait
//
// A second request on the same day sends nothing, because the keys are complete. If all replicas
// are down at three, the first one that starts makes up for it, unless the job is new.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"
	_ "time/tzdata"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/postgres"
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
	client, err := simba.Connect(ctx, os.Getenv("SIMBA_STORE"), simba.WithMigration(), simba.WithEnvironment())
	if err != nil {
		return err
	}
	defer client.Close(ctx)

	if err := scheduleInvoices(client, invoiceEach(client, printInvoice)); err != nil {
		return err
	}
	<-ctx.Done()
	signal.Reset(os.Interrupt) // a second Ctrl-C does not wait for running work
	return nil
}

// A sendFunc sends one invoice. It should pass key on as an idempotency key.
type sendFunc func(ctx context.Context, key string) error

func printInvoice(_ context.Context, key string) error {
	_, err := fmt.Println("sent invoice", key)
	return err
}

func scheduleInvoices(client *simba.Client, sendAll simba.TaskFunc) error {
	_, err := client.Schedule("invoices", simba.Cron("0 3 * * *", "Europe/Berlin"), sendAll, simba.Reliable())
	return err
}

// invoiceEach returns a job that sends each customer one invoice for the date of its tick. If one
// invoice fails or times out, the others are sent, and the retry skips those. If send may panic or
// ignore its context, use sendOnce of examples/patterns.
//
// A crash between an invoice and its record sends it again, so pass the key to the mail service as
// an idempotency key.
//
// The date is that of the schedule's zone. In UTC, two nights can have the same date when summer
// time starts, and the second would send nothing. Put the whole tick into the key if the job runs
// more than once a day, or in an hour before midnight that summer time skips.
func invoiceEach(client *simba.Client, send sendFunc) simba.TaskFunc {
	return func(ctx context.Context, _ *simba.Term) error {
		zone, err := time.LoadLocation("Europe/Berlin")
		if err != nil {
			return err
		}
		night := simba.TickOf(ctx).Time.In(zone).Format(time.DateOnly) // the same in each attempt
		keep := simba.OnceOptions{Keep: 30 * 24 * time.Hour}
		var failures []error
		for _, customer := range customers {
			if err := simba.CheckHandover(ctx); err != nil {
				return errors.Join(append(failures, err)...) // a different replica continues
			}
			key := night + "/" + customer
			_, err := client.OnceWith(ctx, "invoice", key, keep, func(ctx context.Context, _ *simba.Term) error {
				ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
				defer cancel()
				return send(ctx, key)
			})
			if err != nil {
				failures = append(failures, fmt.Errorf("invoice %s: %w", key, err))
			}
		}
		return errors.Join(failures...)
	}
}
