package patterns

import (
	"context"
	"time"

	"github.com/simba-go/simba"
)

// preferLeader runs in a goroutine of each process, with the election that Run has returned.
// Pass true only in the preferred one.
//
// The preferred process holds a second name, and other leaders step down while it is held. Each
// candidate that is ahead in the queue first leads for up to a minute.
func preferLeader(ctx context.Context, client *simba.Client, e *simba.Election, preferred bool) error {
	marker := e.Name() + ".preferred"
	if preferred {
		return client.Lead(ctx, marker, func(ctx context.Context, _ *simba.Term) error {
			<-ctx.Done()
			return ctx.Err()
		})
	}
	for {
		select {
		case <-time.After(time.Minute):
		case <-ctx.Done():
			return ctx.Err()
		}
		if holders, err := client.Holders(ctx, marker); err == nil && holders[0].Held && e.Term() != nil {
			_ = e.StepDown(ctx, 0) // after an error, the next round tries again
		}
	}
}

// shareRegions spreads a fixed list of names over the processes. The partition is the index.
func shareRegions(client *simba.Client, serve func(context.Context, string, *simba.Term) error) (*simba.Group, error) {
	regions := []string{"eu", "us", "asia"}
	return client.Share("regions", len(regions), func(ctx context.Context, part int, t *simba.Term) error {
		return serve(ctx, regions[part], t)
	})
}
