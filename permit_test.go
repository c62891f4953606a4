package simba_test

import (
	"context"
	"fmt"
	"log"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
)

// A deployment raises the limit from 1 to 2 while an old process holds a permit.
func ExampleSemaphore_ChangingLimit() {
	ctx := context.Background()
	client, err := simba.Open(ctx, memory.New())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	old, err := client.Semaphore("exports", 1).Acquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer old.Release(ctx)

	export := func(_ context.Context, slot int, _ *simba.Term) error {
		fmt.Println("exporting in slot", slot)
		return nil
	}
	exports := client.Semaphore("exports", 2)
	fmt.Println(exports.WithPermit(ctx, export))
	fmt.Println(exports.ChangingLimit().WithPermit(ctx, export))
	// Output:
	// simba: lock "exports" was not acquired: semaphore "exports" has the limit 1, and this caller wants 2
	// exporting in slot 1
	// <nil>
}
