package simba

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/storecall"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// Holder says which session holds a name.
type Holder struct {
	Name      string        // the name of the lease
	Held      bool          // false if the name is free; the fields below are then zero
	Session   string        // the id of the holder's session
	Label     string        // the label of the holder's client; see WithLabel
	Token     uint64        // the token of the holder's term
	Remaining time.Duration // time until the holder's session expires if it is not renewed
}

// Holders asks the store who holds the names, and returns one [Holder] for each, in order. Without
// names it returns all that are held. It does not contend. The answer may be out of date when it
// arrives.
//
// There may be up to 1,000 names. The error is that of the store, a [*NameError], [ErrClosed] or
// [ErrInline].
func (c *Client) Holders(ctx context.Context, names ...string) ([]Holder, error) {
	if err := checkNames(names, backend.CheckName); err != nil {
		return nil, err
	}
	if len(names) > backend.MaxBatch {
		return nil, fmt.Errorf("simba: cannot look up %d names at once; want at most %d", len(names), backend.MaxBatch)
	}
	return c.inspect(ctx, session.Inspect{Names: slices.Clone(names)}) // the session may read them after ctx is done
}

// inspect sends the session a request that it answers with holders.
func (c *Client) inspect(ctx context.Context, request actor.Message) ([]Holder, error) {
	if err := c.checkMayWait(); err != nil {
		return nil, err
	}
	answer, err := c.askAdmitted(ctx, c.session, request)
	switch {
	case err == ErrClosed:
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("simba: asking the store for holders: %w", err)
	}
	inspected := answer.(*backend.InspectAnswer)
	if inspected.Err != nil {
		return nil, inspected.Err
	}
	holders := make([]Holder, len(inspected.Holders))
	for i, h := range inspected.Holders {
		holders[i] = Holder(h)
	}
	return holders, nil
}

// Observe yields the holder of name, now and after each change that it notices, until ctx is done or
// the loop ends. It does not contend. It asks the store when the store reports a release or a handover,
// and every half renew interval, so it misses a client that held the name only in between. The
// observers of a client share their calls.
//
// If the store returns an error, Observe yields it once and continues. When the store answers again,
// it yields the holder again. After a [*NameError], [ErrClosed] or [ErrInline] it ends.
func (c *Client) Observe(ctx context.Context, name string) iter.Seq2[Holder, error] {
	return func(yield func(Holder, error) bool) {
		if err := backend.CheckName(name); err != nil {
			yield(Holder{}, err)
			return
		}
		// Watch before the first poll, so that no release in between is missed.
		freed := make(storecall.Replies, 1)
		c.session.Tell(session.Watch{Name: name, Watcher: freed, Handovers: true})
		defer c.session.Tell(session.Unwatch{Name: name, Watcher: freed})
		o := observer{client: c, name: name}
		for o.poll(ctx, yield) {
			o.wait(ctx, freed)
		}
	}
}

// observer is the state of one loop over [Client.Observe].
type observer struct {
	client    *Client
	name      string
	last      *Holder   // the last one yielded; nil at first and after an error
	failing   bool      // the last poll failed
	freeSince time.Time // when a poll first found the name free; zero if it is held
}

// poll asks the store for the holder, yields it if it has changed, and reports whether to continue.
func (o *observer) poll(ctx context.Context, yield func(Holder, error) bool) bool {
	holders, err := o.client.inspect(ctx, session.Poll{Name: o.name})
	switch {
	case err == ErrClosed, err == ErrInline:
		yield(Holder{Name: o.name}, err)
		return false
	case ctx.Err() != nil:
		return false
	case err != nil:
		wasFailing := o.failing
		o.failing, o.last = true, nil
		return wasFailing || yield(Holder{Name: o.name}, err) // only the first error in a row is yielded
	}
	o.failing = false
	h := holders[0]
	if h.Held {
		o.freeSince = time.Time{}
	} else if o.freeSince.IsZero() {
		o.freeSince = time.Now()
	}
	if o.last != nil && h.Held == o.last.Held && h.Session == o.last.Session && h.Token == o.last.Token {
		return true
	}
	o.last = &h
	return yield(h, nil)
}

// wait returns when it is time for the next poll. The store reports that a name has become free, but not
// that a client has acquired it. That usually happens soon, so the delays are short at first, and then as long as
// the name has been free.
func (o *observer) wait(ctx context.Context, freed storecall.Replies) {
	delay := o.client.params.RenewInterval / 2
	for !o.freeSince.IsZero() && delay > max(40*time.Millisecond, time.Since(o.freeSince)) {
		delay /= 2
	}
	// All observers of the client wake at multiples of their delays, so that they share calls.
	ctx, cancel := context.WithTimeout(ctx, delay-time.Since(o.client.openedAt)%delay)
	defer cancel()
	_, _ = receive(ctx, o.client, freed) // the next poll reports an error
}

// Subscribe calls f with every event from now on, as [WithEvents] does with those from the beginning. Call
// [Client.Snapshot] after it for the state until now. The error is [ErrClosed].
func (c *Client) Subscribe(f func(observe.Record)) error {
	if f == nil {
		return fmt.Errorf("simba: the function for events is nil")
	}
	if !c.events.Subscribe(f) {
		return ErrClosed
	}
	return nil
}
