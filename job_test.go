package simba_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
)

func ExampleClient_Once() {
	ctx := context.Background()
	client, err := simba.Open(ctx, memory.New())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	for range 2 {
		ran, err := client.Once(ctx, "billing", "2027-01", func(context.Context, *simba.Term) error {
			fmt.Println("settling the batch")
			return nil
		})
		fmt.Println(ran, err)
	}
	// Output:
	// settling the batch
	// true <nil>
	// false <nil>
}

func ExampleTerm_SaveCheckpoint() {
	ctx := context.Background()
	client, err := simba.Open(ctx, memory.New())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	for _, file := range []string{"a.csv", "b.csv"} {
		err := client.WithLock(ctx, "import", func(ctx context.Context, t *simba.Term) error {
			last, err := t.LoadCheckpoint(ctx)
			if err != nil {
				return err
			}
			fmt.Printf("importing %s after %q\n", file, last)
			return t.SaveCheckpoint(ctx, []byte(file))
		})
		if err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// importing a.csv after ""
	// importing b.csv after "a.csv"
}

func ExampleRetry() {
	ctx := context.Background()
	client, err := simba.Open(ctx, memory.New())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	sent := make(chan simba.Tick, 1)
	_, err = client.Schedule("report", simba.Rate(24*time.Hour), func(ctx context.Context, _ *simba.Term) error {
		tick := simba.TickOf(ctx)
		if tick.Attempt < 3 {
			return errors.New("the mail server is down")
		}
		sent <- tick
		return nil
	}, simba.Retry(5, 10*time.Millisecond), simba.RunTimeout(time.Hour), simba.StartWithin(6*time.Hour))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("sent in attempt", (<-sent).Attempt)
	// Output: sent in attempt 3
}
