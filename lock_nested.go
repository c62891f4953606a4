package simba

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/eventlog"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/term"
)

// This file has the warning about a call that waits within a lock, which may be a deadlock.

// nestedPatience is how long such a call waits before the warning.
const nestedPatience = time.Minute

// nestedCalls are the calls that may be waiting within a lock. They share one timer, so that a call
// which gets its lock in time only adds and removes an entry. The client's mutex guards them.
type nestedCalls struct {
	waiting  map[*Locks]nestedCall // without those that were checked
	checker  actor.Ref             // nil until the first call
	checking bool                  // the checker will get a checkNested
}

type nestedCall struct {
	ctx   context.Context
	began actor.Instant
}

// The messages of the checker.
type (
	startChecks struct{} // starts its timer
	checkNested struct{} // comes from that timer
)

// askForLock asks the actor of l for its terms, and has a long wait within a lock logged.
func (c *Client) askForLock(ctx context.Context, l *Locks, how lock.Acquire) (actor.Message, error) {
	if !how.Once && c.life.MayBeUnderLock(ctx) {
		c.beginNested(ctx, l)
		defer c.endNested(l)
	}
	return c.askAdmitted(ctx, l.ref, how)
}

func (c *Client) beginNested(ctx context.Context, l *Locks) {
	call, n := nestedCall{ctx, c.system.Clock().Now()}, &c.nested
	c.mu.Lock()
	defer c.mu.Unlock()
	if n.checker == nil {
		n.waiting = make(map[*Locks]nestedCall)
		n.checker = c.system.SpawnResting("nested locks", actor.BehaviorFunc(c.receiveNested))
	}
	n.waiting[l] = call
	if !n.checking {
		n.checking = true
		n.checker.Tell(startChecks{})
	}
}

func (c *Client) endNested(l *Locks) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.nested.waiting, l)
}

// receiveNested is the behaviour of the checker.
func (c *Client) receiveNested(ctx actor.Context, msg actor.Message) {
	switch msg.(type) {
	case startChecks: // even if the call has returned, or each call would wake the checker
		ctx.After(nestedPatience, checkNested{})
	case checkNested:
		waits, next := c.takeLongWaits(ctx.Now())
		if next > 0 {
			ctx.After(max(next, time.Second), checkNested{}) // a check may read all locks of the client
		}
		if len(waits) > 0 {
			ctx.Go(func(ctx context.Context) actor.Message {
				ctx, cancel := context.WithTimeoutCause(ctx, c.params.RenewInterval, errNoAnswer)
				defer cancel()
				for _, w := range waits { // in turn, so that many of them do not crowd out a renewal
					c.warnOfNestedWait(ctx, w)
				}
				return nil
			})
		}
	}
}

// nestedWait is a call that waits for names while the locks within are held.
type nestedWait struct{ names, within []string }

// takeLongWaits removes the calls that have waited for nestedPatience, and returns those that are
// within a lock. next is the time until a further call is due, or zero if none is left.
func (c *Client) takeLongWaits(now actor.Instant) (waits []nestedWait, next time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var held map[*term.Term]*Locks
	for l, call := range c.nested.waiting {
		if left := nestedPatience - now.Sub(call.began); left > 0 {
			next = min(left, cmp.Or(next, left))
			continue
		}
		delete(c.nested.waiting, l)
		if held == nil {
			held = c.heldLocks()
		}
		var within []string
		for _, t := range c.life.TermsAround(call.ctx) {
			if outer := held[t]; outer != nil {
				within = append(within, outer.names...)
			}
		}
		if within != nil {
			slices.Sort(within)
			waits = append(waits, nestedWait{l.names, slices.Compact(within)})
		}
	}
	c.nested.checking = next > 0
	return waits, next
}

// heldLocks returns the lock or permit of each valid term. The caller holds the client's mutex.
func (c *Client) heldLocks() map[*term.Term]*Locks {
	held := make(map[*term.Term]*Locks)
	for r := range c.life.All() {
		if l, ok := r.(*lockResource); ok {
			for _, t := range l.terms {
				if t.Valid() {
					held[t.engine()] = (*Locks)(l)
				}
			}
		}
	}
	return held
}

// warnOfNestedWait asks the store for the holder, and logs the wait. For a semaphore or a read-write
// lock, the lease of its name shows one of the holders.
func (c *Client) warnOfNestedWait(ctx context.Context, w nestedWait) {
	holders, err := c.Holders(ctx, w.names...)
	event := eventlog.NestedWait{Name: w.names[0], Within: w.within, Err: err}
	for _, h := range holders {
		if !h.Held {
			continue
		}
		event.Name, event.Holder = h.Name, h.Label
		if h.Session != c.view.Load().Session { // LockAll may keep other names while it waits
			break
		}
	}
	c.events.Log(&eventlog.AboutClient, event)
}
