package simba

import (
	"context"
	"slices"
	"time"

	"github.com/simba-go/simba/term"
)

// awaitClosed is await for the end of Close. Stalled work has no Drain, and may never return. So once
// ctx is cancelled, the wait also ends when only such work has been left for a lease duration. By then
// its terms are over. The deadline may be zero.
func (c *Client) awaitClosed(ctx context.Context, deadline time.Time) (closed bool) {
	select {
	case <-c.closed:
		return true
	case <-ctx.Done():
	}
	limit := time.Now().Add(c.closeGrace)
	if !deadline.IsZero() && deadline.Before(limit) {
		limit = deadline
	}
	return c.life.AwaitUnlessStuck(c.closed, limit, c.hasOnlyStalledWork)
}

// hasOnlyStalledWork reports whether a closing client waits for stalled work, and for nothing else.
func (c *Client) hasOnlyStalledWork() (found bool) {
	stalled := make(map[string]bool)
	for t := range c.overruns.All() {
		if !term.HasStalled(t) {
			return false
		}
		stalled[t.Name()], found = true, true
	}
	isStalled := func(h holder) bool {
		e, isElection := h.(*Election)
		is := slices.ContainsFunc(h.heldTerms(), hasStalled) || isElection && stalled[e.name] && e.isOverrunning()
		found = found || is
		return is
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := range c.life.All() {
		switch r := r.(type) { // the schedules of a set are resources themselves
		case *onceCall:
			if !r.stalled.Load() {
				return false
			}
		case holder:
			if !isStalled(r) {
				return false
			}
		case *Group:
			for p := range r.elections {
				if e := r.elections[p].Load(); e != nil && !e.hasEnded() && !isStalled(e) {
					return false
				}
			}
		}
	}
	return found
}

func hasStalled(t *Term) bool { return term.HasStalled(t.engine()) }

func (e *Election) hasEnded() bool {
	select {
	case <-e.done:
		return true
	default:
		return false
	}
}
