package simba_test

import (
	"context"
	"fmt"
	"log"

	"github.com/simba-go/simba"
)

// If a message of one partition keeps killing its process, that partition waits, and the others work.
func ExampleCrashBackoff() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	started := make(chan struct{}, 4)
	consume := func(ctx context.Context, partition int, t *simba.Term) error {
		started <- struct{}{}
		<-ctx.Done() // a real task reads the messages of its partition here
		return ctx.Err()
	}
	if _, err := client.Share("orders", 4, consume, simba.CrashBackoff()); err != nil {
		log.Fatal(err)
	}
	<-started
	fmt.Println("a healthy task starts without a pause")
	// Output: a healthy task starts without a pause
}
