// Command schedule runs a function every second, on one of the processes that were started with the same file. The
// schedule is durable: no tick has two runs, even if a process is killed, and one run makes up for the ticks that came
// while no process led. A run that is stopped is lost; examples/tutorial has a job that must
// be done.
//
// Start it in several terminals. End one process with Ctrl+C and another with SIGKILL, and see which one continues.
//
//	go run ./examples/schedule [FILE]
package main

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/observe"
)

const (
	interval = time.Second
	lease    = 2 * time.Second // short, so that a takeover is quick to see
)

func main() {
	path := filepath.Join(os.TempDir(), "simba-schedule.db")
	if len(os.Args) > 1 {
		path = os.Args[1]
	}
	if err := run(path); err != nil {
		log.Fatal(err)
	}
}

// run returns after SIGINT or SIGTERM.
func run(path string) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	out := log.New(os.Stdout, "", 0)
	client, err := simba.Connect(ctx, "sqlite:"+path,
		simba.WithLease(lease), simba.WithEvents(printEvents(out)), simba.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	// Close stops the schedule: it cancels the current run, waits for it, and lets another process continue.
	defer func() { err = errors.Join(err, client.Close(context.Background())) }()

	// For every night at three use simba.Cron("0 3 * * *", "Europe/Berlin").
	if _, err := client.Schedule("report", simba.Rate(interval), report(out), simba.Durable()); err != nil {
		return err
	}
	out.Printf("process %d takes part in %s", os.Getpid(), path)
	<-ctx.Done()
	return nil
}

// report returns a function that takes a third of a second, or less if it is cancelled.
func report(out *log.Logger) simba.TaskFunc {
	return func(ctx context.Context, t *simba.Term) error {
		// A function that writes to a database should pass t.Token(): see package fence.
		select {
		case <-ctx.Done():
			out.Printf("  cancelled: %v", context.Cause(ctx))
			return context.Cause(ctx)
		case <-time.After(interval / 3):
			out.Printf("  done")
			return nil
		}
	}
}

// printEvents returns a function that prints events.
func printEvents(out *log.Logger) func(observe.Record) {
	return func(r observe.Record) {
		switch e := r.Event.(type) {
		case observe.Elected:
			out.Printf("leads, with the token %d", e.Token)
		case observe.Revoked:
			out.Printf("has stopped leading: %v", e.Reason)
		case observe.TicksSkipped:
			out.Printf("missed %d ticks, for which the next run makes up", e.Ticks)
		case observe.RunStarted:
			out.Printf("run for %s", time.Unix(0, e.Tick).Format(time.RFC3339Nano))
		case observe.NoteFailed:
			out.Printf("cannot record the tick: %v", e.Err)
		}
	}
}
