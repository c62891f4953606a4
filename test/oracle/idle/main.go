// Idle is a replica for BenchmarkIdleSet. It lists entries that are not due, and answers each line
// of its input with the number of those that it leads.
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/postgres"
)

func main() {
	url := flag.String("store", "", "URL of PostgreSQL")
	entries := flag.Int("entries", 0, "size of the list")
	flag.Parse()
	if err := run(context.Background(), *url, *entries); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, url string, entries int) error {
	store, err := postgres.Open(ctx, url)
	if err != nil {
		return err
	}
	client, err := simba.Open(ctx, store, simba.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	set, err := client.ScheduleSet("idle")
	if err != nil {
		return err
	}
	list := make([]simba.ScheduleEntry, entries)
	for i := range list {
		list[i] = simba.ScheduleEntry{
			Name: fmt.Sprint(i), When: simba.Cron("0 3 1 1 *", "Europe/Berlin"),
			Func: func(context.Context, *simba.Term) error { return nil },
		}
	}
	if err := set.Update(list); err != nil {
		return err
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		fmt.Println(client.SessionSnapshot().Leases / 2) // a job has two, and the seat is one more
	}
	return nil
}
