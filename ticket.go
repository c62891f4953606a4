package simba

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/lock"
)

// This file has what the calls of semaphores and read-write locks share.

func (c *Client) withRequest(ctx context.Context, r slots.Request, fn TaskFunc) error {
	return c.runLocked(ctx, r.Name, fn, func() (*Lock, error) { return c.request(ctx, r, lock.Acquire{}) })
}

// request waits until the client's manager of permits has granted r.
func (c *Client) request(ctx context.Context, r slots.Request, how lock.Acquire) (*Lock, error) {
	began := c.beginWait()
	l, err := c.askWithTicket(ctx, r, how)
	c.reportWait(string(r.Kind), began, err)
	return l, err
}

func (c *Client) askWithTicket(ctx context.Context, r slots.Request, how lock.Acquire) (*Lock, error) {
	if err := joinErrors(cmp.Or(c.checkName(r.Name), r.Check()), c.checkMayWait()); err != nil {
		return nil, err
	}
	l := &Locks{client: c, names: []string{r.Name}, values: ctx}
	if ctx.Err() != nil {
		return nil, &NotAcquiredError{Names: l.names, Cause: contextError(ctx)}
	}
	if how.Once {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, c.params.RenewInterval, errNoAnswer)
		defer cancel()
	}
	l.ref = slots.NewTicket(c.permits, r, func() { c.unregister(l.resource()) })
	if err := c.registerFor(c.life.QuickCallerOf(ctx), l.resource()); err != nil {
		return nil, err
	}
	answer, err := c.askForLock(ctx, l, how)
	if err == nil {
		err = c.adopt(ctx, l, answer.(lock.Acquired).Terms[:1], l.values)
	}
	if err != nil {
		return nil, c.notAcquired(ctx, l, err)
	}
	return firstLock(l, nil)
}

// permitKind returns what the caller has asked for, or an empty kind for a plain lock.
func (l *Locks) permitKind() slots.Kind {
	if ticket, ok := l.ref.(*slots.Ticket); ok {
		return ticket.Kind
	}
	return ""
}

// ticketSnapshots returns one entry for each semaphore and read-write lock that is held.
func ticketSnapshots(granted []*Locks) []LockSnapshot {
	byName := make(map[LockSnapshot]LockSnapshot)
	for _, l := range granted {
		key := LockSnapshot{Name: l.names[0], Kind: string(l.permitKind())}
		if t, s := l.terms[0], cmp.Or(byName[key], key); t.Valid() {
			s.Token, s.Remaining, s.Count = max(s.Token, t.Token()), t.Remaining(), s.Count+1
			byName[key] = s
		}
	}
	return slices.Collect(maps.Values(byName))
}
