package simba_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/simba-go/simba"
)

// Each replica gives the whole list, and gives it again when it changes.
func ExampleClient_ScheduleSet() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	sent := make(chan string, 2)
	reportFor := func(customer string) simba.ScheduleEntry {
		return simba.ScheduleEntry{
			Name: customer,
			When: simba.Rate(24 * time.Hour),
			Func: func(_ context.Context, t *simba.Term) error {
				sent <- t.Name()
				return nil
			},
		}
	}
	reports, err := client.ScheduleSet("reports")
	if err != nil {
		log.Fatal(err)
	}
	if err := reports.Update([]simba.ScheduleEntry{reportFor("acme")}); err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-sent)

	// The entry of acme is unchanged, so it does not run again today.
	if err := reports.Update([]simba.ScheduleEntry{reportFor("acme"), reportFor("globex")}); err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-sent)
	// Output:
	// reports.acme
	// reports.globex
}

// All tenants are due at the same time, but the vendor allows only two connections.
func ExampleLimitRuns() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	set, err := client.ScheduleSetWith("sync", simba.LimitRuns("vendor", 2), simba.RunTimeout(time.Minute))
	if err != nil {
		log.Fatal(err)
	}
	synced := make(chan string, 3)
	sync := func(_ context.Context, t *simba.Term) error {
		synced <- t.Name()
		return nil
	}
	var list []simba.ScheduleEntry
	for _, tenant := range []string{"acme", "globex", "initech"} {
		list = append(list, simba.ScheduleEntry{Name: tenant, When: simba.Rate(time.Hour), Func: sync})
	}
	if err := set.Update(list); err != nil {
		log.Fatal(err)
	}
	for range list {
		fmt.Println(<-synced)
	}
	// Unordered output:
	// sync.acme
	// sync.globex
	// sync.initech
}
