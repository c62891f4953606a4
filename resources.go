package simba

import (
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/internal/eventlog"
)

// resource is an election, a group, a lock or a call of Once. Close ends all of them.
type resource interface {
	// requestStop starts the end of the resource and does not wait for it. It may be called again.
	requestStop()
}

// drainer is a resource whose work may go on after requestStop. Close keeps the session for it.
type drainer interface {
	// drainTime returns the longest time from requestStop to the cancellation of the work. The caller
	// may hold c.mu.
	drainTime() time.Duration
}

// register adds r to those that Close ends. It fails once the client is closing.
func (c *Client) register(r resource) error { return c.registerFor(caller{}, r) }

// registerFor is register for the resource of a call. It fails if the client does not admit the caller.
func (c *Client) registerFor(from caller, r resource) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.admits(from) {
		return ErrClosed
	}
	c.resources[r] = from
	if name, again := c.services.add(r); again {
		c.events.Log(&eventlog.AboutClient, eventlog.NameUsedTwice(name))
	}
	return nil
}

// unregister removes r when it has ended. It has no effect if r was never registered.
func (c *Client) unregister(r resource) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.resources[r]; !ok {
		return
	}
	delete(c.resources, r)
	if !c.drainsUntil.IsZero() && drainTimeOf(r) > 0 {
		c.drainEnded = time.Now()
	}
	if name, last := c.services.remove(r); last {
		c.events.Log(&eventlog.AboutClient, eventlog.NameUnused(name))
	}
	if l, ok := r.(*Locks); ok {
		l.removeFromIndex()
	}
	c.stopping.remove(r)
}

// stopBatch has the resources that Close has asked to stop, and waits for. The client's mutex guards it.
type stopBatch struct {
	left map[resource]struct{}
	done chan struct{} // closed when none is left
}

func (b *stopBatch) remove(r resource) {
	if _, ok := b.left[r]; !ok {
		return
	}
	delete(b.left, r)
	if len(b.left) == 0 {
		close(b.done)
	}
}

// stopResources asks the resources to stop for which pick returns true, and returns a channel that is
// closed when they have ended. pick runs under c.mu. Only the channel of the latest call is served.
func (c *Client) stopResources(pick func(resource, caller) bool) (done <-chan struct{}, count int) {
	batch := stopBatch{left: make(map[resource]struct{}), done: make(chan struct{})}
	c.mu.Lock()
	for r, from := range c.resources {
		if pick(r, from) {
			batch.left[r] = struct{}{}
		}
	}
	picked := slices.Collect(maps.Keys(batch.left))
	c.stopping = batch
	c.mu.Unlock()
	if len(picked) == 0 {
		close(batch.done)
	}
	for _, r := range picked {
		r.requestStop()
	}
	return batch.done, len(picked)
}
