package limits

import (
	"context"
	"time"

	"github.com/simba-go/simba"
)

// awaitSlot returns nil to at most one caller, in any process, in each time slot of this length.
func awaitSlot(ctx context.Context, client *simba.Client, name string, length time.Duration) error {
	options := simba.OnceOptions{Keep: length + time.Minute}
	claim := func(context.Context, *simba.Term) error { return nil }
	for {
		start := time.Now().Truncate(length)
		result, err := client.OnceWith(ctx, name, start.UTC().Format(time.RFC3339Nano), options, claim)
		if err != nil {
			return err
		}
		left := time.Until(start.Add(length))
		if result.Ran && left > 0 { // a late caller would use the next slot too
			return nil
		}
		select {
		case <-time.After(left):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
