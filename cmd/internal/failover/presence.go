package failover

import (
	"context"
	"errors"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job/cronnote"
)

// showPresence holds a lease whenever the client has a session, until the client is closed.
func (c *Crontab) showPresence(client *simba.Client) {
	for {
		lock, err := client.Lock(context.Background(), cronnote.PresenceName(c.store.name, c.process))
		switch {
		case errors.Is(err, simba.ErrClosed):
			return
		case err != nil:
			time.Sleep(time.Second)
		default:
			c.dispatcher.Tell(present{})
			hasReturned := c.returning.Load()
			settled := time.AfterFunc(settleRounds*c.store.actor.Timeout, func() {
				c.returning.Store(false)
				if hasReturned { // the report of a loss may have been on its way
					c.dispatcher.Tell(present{})
				}
			})
			<-lock.Done()
			settled.Stop()
			c.returning.Store(true)
			_ = lock.Release(context.Background()) // the release continues after an error
		}
	}
}

// present says that this process holds its presence, possibly after an outage.
type present struct{}

// present records the current runs again, because the active process may have reported their loss.
func (d *dispatcher) present(ctx actor.Context) {
	for _, l := range d.lines {
		if len(l.runs) > 0 {
			d.recordRuns(ctx, l)
		}
	}
}

// defersToFormer reports, once after an outage, whether a different process was active before it.
// That one should continue, because it has the local files and the background workers.
func (c *Crontab) defersToFormer(ctx context.Context) bool {
	if !c.returning.Swap(false) {
		return false
	}
	claims, err := c.store.claims(ctx)
	return err == nil && claims.Token != 0 && claims.Process != c.process
}
