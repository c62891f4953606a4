package simba_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/simba-go/simba"
)

// The limit applies to the wait for the lock, and not to the work under it.
func ExampleWaitAtMost() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	err = client.WithLock(simba.WaitAtMost(ctx, time.Minute), "invoice-42", func(work context.Context, _ *simba.Term) error {
		_, hasDeadline := work.Deadline()
		fmt.Println("the work has a deadline:", hasDeadline)

		_, err := client.Lock(simba.WaitAtMost(ctx, 10*time.Millisecond), "invoice-42") // a second caller
		fmt.Println("the lock is busy:", errors.Is(err, simba.ErrBusy))
		return nil
	})
	fmt.Println(err)
	// Output:
	// the work has a deadline: false
	// the lock is busy: true
	// <nil>
}
