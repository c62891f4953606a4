package simba

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/client/eventlog"
	"github.com/simba-go/simba/internal/client/nestedwait"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/term"
)

// addWaitObserver implements [access.Parts.ObserveWaits].
func (c *Client) addWaitObserver(observer func(access.Wait)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := observer
	if earlier := c.waitObserver.Load(); earlier != nil {
		all = func(w access.Wait) { (*earlier)(w); observer(w) }
	}
	c.waitObserver.Store(&all)
}

// beginWait returns the time for reportWait, which is zero if the client has no observer.
func (c *Client) beginWait() time.Time {
	if c.waitObserver.Load() == nil {
		return time.Time{}
	}
	return time.Now()
}

// reportWait reports a call for a lock of this kind that has returned err. The kind of a plain lock is
// empty. A call with an invalid argument, or of a closed client, has not waited.
func (c *Client) reportWait(kind string, began time.Time, err error) {
	if began.IsZero() || err != nil && !errors.Is(err, ErrNotAcquired) {
		return
	}
	w := access.Wait{Kind: cmp.Or(kind, "lock"), Took: time.Since(began)}
	if _, held := errors.AsType[*HeldError](err); held || errors.Is(err, ErrBusy) {
		w.Refusal = "held"
	} else if err != nil {
		w.Refusal = "error"
	}
	(*c.waitObserver.Load())(w)
}

// askForLock asks the actor of l for its terms, and has a long wait within a lock logged.
func (c *Client) askForLock(ctx context.Context, l *Locks, how lock.Acquire) (actor.Message, error) {
	if !how.Once && c.life.MayBeUnderLock(ctx) {
		id := c.nested.Begin(ctx, l.names)
		defer c.nested.End(id)
	}
	return c.askAdmitted(ctx, l.ref, how)
}

// warnOfNestedWaits logs the calls in turn, so that many of them do not crowd out a renewal.
func (c *Client) warnOfNestedWaits(ctx context.Context, waits []nestedwait.Wait) {
	ctx, cancel := context.WithTimeoutCause(ctx, c.params.RenewInterval, errNoAnswer)
	defer cancel()
	for _, wait := range waits {
		c.warnOfNestedWait(ctx, wait)
	}
}

// heldNames returns the names of the lock or permit of each valid term.
func (c *Client) heldNames() map[*term.Term][]string {
	c.mu.Lock()
	held := make(map[*term.Term][]string)
	for r := range c.life.All() {
		if l, ok := r.(*lockResource); ok {
			for _, t := range l.terms {
				held[t.engine()] = l.names
			}
		}
	}
	c.mu.Unlock() // Valid reads the program's clock
	maps.DeleteFunc(held, func(t *term.Term, _ []string) bool { return !t.Valid() })
	return held
}

// warnOfNestedWait asks the store for the holder, and logs the wait. If no lease has the name itself,
// it looks for a holder among the first slots.
func (c *Client) warnOfNestedWait(ctx context.Context, wait nestedwait.Wait) {
	holders, err := c.Holders(ctx, wait.Names...)
	event := eventlog.NestedWait{Name: wait.Names[0], Within: wait.Within, Err: err, Suppressed: wait.Suppressed}
	for _, h := range holders {
		if !h.Held {
			continue
		}
		event.Name, event.Holder = h.Name, h.Label
		if h.Session != c.view.Load().Session { // LockAll may keep other names while it waits
			break
		}
	}
	if err == nil && event.Holder == "" {
		event.Holder = c.holderOfASlot(ctx, event.Name)
	}
	c.events.Log(&eventlog.AboutClient, event)
}

// holderOfASlot returns the label of a client that has a permit or a read lock of name, or "".
func (c *Client) holderOfASlot(ctx context.Context, name string) string {
	names := []string{slots.LeasesOf(name, slots.Permit).Slot(0)}
	for n := range slots.FirstSpan {
		names = append(names, slots.LeasesOf(name, slots.Read).Slot(n))
	}
	holders, _ := c.Holders(ctx, names...) // the warning is of use without a holder too
	for _, h := range holders {
		if h.Held {
			return h.Label
		}
	}
	return ""
}
