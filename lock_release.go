package simba

import (
	"context"
	"fmt"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
)

// Release ends the terms at once and frees the leases. It returns nil when the store has confirmed
// that, or when the session has ended and the leases with it. It may be called more than once, and
// never frees a lease that another client holds.
//
// ctx bounds the wait as in [Client.Close]: a deferred Release frees the lease even when SIGTERM has
// cancelled ctx. If the wait ends first, the error matches the cause of ctx. The wait also ends once
// the store is known to be unreachable, because a renewal has failed or the connection is refused. Then
// the error matches [backend.ErrUnreachable]. In both cases the release continues, and Close waits
// for it.
//
// From within a callback that runs on the engine's loop Release starts the work and returns nil.
func (l *Locks) Release(ctx context.Context) error {
	c := l.client
	if c.callers.OnEngineLoop() {
		l.requestRelease()
		return nil
	}
	outage := c.outage.Known()
	answer, ok := actor.AskAndWait(l.ref, lock.Release{}, func(answers <-chan actor.Message) (actor.Message, bool) {
		answer, ok := awaitUnless(ctx, answers, outage, c.params.RenewInterval)
		if !ok {
			// Now this client can lock the names again, and an answer that needs no store has arrived.
			c.abandon(l)
			return poll(answers)
		}
		return answer, true
	})
	if ok {
		return ignoreClosed(errorOf(answer))
	}
	select {
	case <-outage:
		if ctx.Err() == nil {
			return fmt.Errorf("simba: releasing %s is still in progress: %w", quoteAll(l.names), errStoreIsAway)
		}
		return fmt.Errorf("%w (%w)", inProgress(ctx, "releasing "+quoteAll(l.names)), errStoreIsAway)
	default:
		return inProgress(ctx, "releasing "+quoteAll(l.names))
	}
}

var errStoreIsAway = backend.NewError(backend.ErrUnreachable, "the store is unreachable")

func (l *Locks) requestRelease() { l.ref.Tell(actor.NewRequest(lock.Release{}, discardReply{})) }
