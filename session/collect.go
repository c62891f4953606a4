package session

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// collecting is the state of an owner that waits for several names.
//
// Such an owner first tries to acquire all of its names or none. But if other sessions wait for the names one by
// one, the names are hardly ever free at the same time. So the owner then collects them in the order of their names: it
// waits in the queue of the first one that another session holds, and keeps those before it. When it has got that one, it
// tries to acquire all others. Because of the order, owners that collect names do not wait for each other.
//
// An owner that has collected names keeps others from using them, and the holder of the missing name may wait for one of
// them. So it gives way after a while: it releases what it has collected, and goes to the end of the queues.
type collecting struct {
	now      bool          // the owner collects names; otherwise it tries all or none
	missing  string        // the first name that it must wait for, empty if that is not known
	later    []string      // the names after that one in whose queues the session waits
	duration time.Duration // for which it keeps what it has collected
	timer    actor.Timer   // for that; nil if it has collected no name
}

// giveBackNow is the message of a collecting timer.
type giveBackNow struct{ owner *owner }

// waits reports whether the owner collects names and waits for the missing one.
func (c *collecting) waits() bool { return c.now && c.missing != "" }

// nextNames returns the names of the owner's next attempt: if it waits for a missing one, only those up to that one.
// It adds the later ones that may come from their queues, so that it can release them.
func (o *owner) nextNames() []string {
	if !o.collecting.waits() {
		return o.names
	}
	return slices.DeleteFunc(slices.Clone(o.names), func(name string) bool {
		return name > o.collecting.missing && !slices.Contains(o.collecting.later, name)
	})
}

// startCollecting is called when an owner has tried to acquire all of its names or none, and has failed.
func (n *nameTable) startCollecting(ctx actor.Context, o *owner) {
	if o.collecting.now || o.collecting.missing == "" || n.queues.missing {
		return
	}
	o.collecting.now = true
	n.enqueue(ctx, o)
}

// giveBack makes an owner give way.
func (n *nameTable) giveBack(ctx actor.Context, o *owner) {
	o.collecting.now, o.collecting.timer = false, nil
	o.tryAgain = true // after a pending attempt
	n.enqueue(ctx, o)
}

func (o *owner) stopCollecting() {
	if o.collecting.timer != nil {
		o.collecting.timer.Stop()
	}
	o.collecting = collecting{}
}

// mayKeep reports whether an owner of several names may keep those that it has won while it waits for the others, and
// finds the name that it must wait for. If the store has no queues, the owner goes on to try all names or none.
func (n *nameTable) mayKeep(ctx actor.Context, o *owner, mode backend.Mode, outcomes []backend.Outcome) bool {
	c := &o.collecting
	c.missing, c.later = "", nil
	for _, out := range outcomes {
		// Without collecting, the session releases what it has won, and may have to wait for it.
		if (out.Holder.Held || out.Won && !c.now) && (c.missing == "" || out.Name < c.missing) {
			c.missing = out.Name
		}
	}
	if !c.now {
		return false
	}
	n.queues.missing = mode == backend.EachOrQueue && slices.ContainsFunc(outcomes, func(out backend.Outcome) bool { return out.Holder.Held && !out.Queued })
	if n.queues.missing {
		o.stopCollecting()
		return false
	}
	n.releaseLaterNames(ctx, c, outcomes)
	// Go on at once with all names after the missing one was won, and with the next missing one after that.
	o.tryAgain = o.tryAgain || (mode == backend.EachOrQueue) == (c.missing == "")
	if c.timer == nil && slices.ContainsFunc(outcomes, func(out backend.Outcome) bool { return out.Won }) {
		// Twice as long as the last time, so that the owner also gets its turn among others that keep the names for long.
		c.duration = min(max(2*c.duration, n.Params.RenewInterval), maxBlockIntervals*n.Params.RenewInterval)
		c.timer = ctx.After(c.duration, giveBackNow{o})
	}
	return true
}

// releaseLaterNames releases the wins that come after the missing name, whose holder may wait for
// them. It notes the later names that the session may still receive from their queues.
func (n *nameTable) releaseLaterNames(ctx actor.Context, c *collecting, outcomes []backend.Outcome) {
	for i, out := range outcomes {
		switch {
		case c.missing == "" || out.Name <= c.missing:
		case out.Queued:
			c.later = append(c.later, out.Name)
		case out.Won:
			n.releaseWins(ctx, outcomes[i:i+1])
		}
	}
}
