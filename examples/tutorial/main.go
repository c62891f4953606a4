// Tutorial writes a report every ten seconds, on one of the replicas that use the store in
// SIMBA_STORE. It is the program of docs/getting-started.md.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/postgres" // for URLs that start with postgres:
	_ "github.com/simba-go/simba/backend/sqlite"   // for URLs that start with sqlite:
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err) // only here, because log.Fatal skips deferred calls
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := simba.Connect(ctx, os.Getenv("SIMBA_STORE"), simba.WithMigration(), simba.WithEnvironment())
	if err != nil {
		return err
	}
	defer client.Close(ctx) // hands the job over to a different replica

	_, err = client.Schedule("report", simba.Rate(10*time.Second), report, simba.Reliable())
	if err != nil {
		return err
	}
	log.Print("started as process ", os.Getpid())
	<-ctx.Done()
	signal.Reset(os.Interrupt) // a second Ctrl-C does not wait for running work
	return nil
}

func report(ctx context.Context, _ *simba.Term) error {
	tick := simba.TickOf(ctx)
	log.Printf("report of %s, attempt %d", tick.Time.Local().Format(time.TimeOnly), tick.Attempt)
	select {
	case <-time.After(5 * time.Second): // the work
		log.Print("done")
		return nil
	case <-ctx.Done():
		return ctx.Err() // nil would mean that the work is done
	}
}
