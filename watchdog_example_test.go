package simba_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/simba-go/simba"
)

// The third batch makes no progress, so the lock is given up, and a different process can continue.
func ExampleTerm_Watchdog() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:", simba.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	err = client.WithLock(ctx, "import", func(ctx context.Context, t *simba.Term) error {
		for batch := 1; ctx.Err() == nil; batch++ {
			t.Watchdog(100 * time.Millisecond) // a real program allows much more
			if batch == 3 {
				<-ctx.Done() // a request that gets no answer
			}
		}
		return ctx.Err()
	})
	fmt.Println(errors.Is(err, simba.ErrStalled))
	// Output: true
}
