package simba

import (
	"time"

	"github.com/simba-go/simba/internal/eventlog"
	"github.com/simba-go/simba/internal/lifecycle"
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

func drainTimeOf(r resource) time.Duration {
	if d, ok := r.(drainer); ok {
		return d.drainTime()
	}
	return 0
}

// phaseOf returns the phase of Close that ends r. The caller holds c.mu.
func phaseOf(r resource) lifecycle.Phase {
	switch r := r.(type) {
	case *Locks:
		if r.isHeldWithoutFunction() {
			return lifecycle.Release
		}
		return lifecycle.Cancel
	case *onceCall:
		if r.drainTime() == 0 {
			return lifecycle.Cancel
		}
	}
	return lifecycle.HandOver
}

// register adds r to those that Close ends. It fails once the client is closing.
func (c *Client) register(r resource) error { return c.registerFor(lifecycle.Caller{}, r) }

// registerFor is register for the resource of a call. It fails if the client does not admit the caller.
func (c *Client) registerFor(from lifecycle.Caller, r resource) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.life.Add(from, r) {
		return ErrClosed
	}
	if name, again := c.services.add(r); again {
		c.events.Log(&eventlog.AboutClient, eventlog.NameUsedTwice(name))
	}
	return nil
}

// unregister removes r when it has ended. It has no effect if r was never registered.
func (c *Client) unregister(r resource) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.life.Remove(r) {
		return
	}
	if name, last := c.services.remove(r); last {
		c.events.Log(&eventlog.AboutClient, eventlog.NameUnused(name))
	}
	if l, ok := r.(*Locks); ok {
		l.removeFromIndex()
	}
}
