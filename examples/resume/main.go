// Resume runs a daily report and a consumer of two partitions. Both continue where they were after
// kill -9, without storage code. Start it in two terminals, in the same folder, and kill one.
//
// The first report starts immediately. With -cron '0 3 * * *' it runs every night.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/sqlite"
)

const pages = 600

func main() {
	cron := flag.String("cron", "", "the times of the report, in UTC (default now, and every 24 hours)")
	flag.Parse()
	when := simba.Rate(24 * time.Hour)
	if *cron != "" {
		when = simba.Cron(*cron, "UTC")
	}
	if err := run(when); err != nil {
		log.Fatal(err)
	}
}

func run(when simba.When) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := simba.Connect(ctx, "sqlite:leases.db", simba.WithLease(3*time.Second))
	if err != nil {
		return err
	}
	defer client.Close(context.Background())

	if _, err := client.Schedule("report", when, report, simba.Reliable(), simba.Retry(10, time.Second)); err != nil {
		return err
	}
	if _, err := client.Share("orders", 2, consume); err != nil {
		return err
	}
	fmt.Println("process", os.Getpid())
	<-ctx.Done()
	signal.Reset(os.Interrupt) // a second Ctrl-C does not wait for running work
	return nil
}

// report writes the pages of one tick. The checkpoint has the tick, because it outlives the run.
func report(ctx context.Context, t *simba.Term) error {
	var at struct {
		Tick time.Time
		Page int
	}
	if err := load(ctx, t, &at); err != nil {
		return err
	}
	if tick := simba.TickOf(ctx).Time; !tick.Equal(at.Tick) {
		at.Tick, at.Page = tick, 0
	}
	for at.Page < pages {
		if err := simba.CheckHandover(ctx); err != nil {
			return err // the other process continues with the next page
		}
		at.Page++
		if err := work(ctx, t, "page", at.Page); err != nil {
			return err
		}
		if err := save(ctx, t, at); err != nil {
			return err
		}
	}
	return nil
}

// consume handles the messages of a partition. After a crash, the last one may be handled again.
func consume(ctx context.Context, _ int, t *simba.Term) error {
	var offset int
	if err := load(ctx, t, &offset); err != nil {
		return err
	}
	for ctx.Err() == nil { // a handover cancels ctx, but lets the current message finish
		offset++
		if err := work(t.Context(), t, "message", offset); err != nil {
			return err
		}
		if err := save(ctx, t, offset); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func work(ctx context.Context, t *simba.Term, what string, number int) error {
	select {
	case <-time.After(250 * time.Millisecond):
		fmt.Println(t.Name(), what, number)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func load(ctx context.Context, t *simba.Term, position any) error {
	data, err := t.LoadCheckpoint(ctx)
	if err != nil || data == nil {
		return err
	}
	return json.Unmarshal(data, position)
}

func save(ctx context.Context, t *simba.Term, position any) error {
	data, err := json.Marshal(position)
	if err != nil {
		return err
	}
	return t.SaveCheckpoint(ctx, data)
}
