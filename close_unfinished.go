package simba

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/internal/eventlog"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/permit"
	"github.com/simba-go/simba/term"
)

// reportUnfinished returns the error of a Close that has waited in vain, and logs the work that is
// left. Most programs drop that error and exit, so it waits briefly for the log.
func (c *Client) reportUnfinished(ctx context.Context, waited time.Duration) error {
	const mostNamed = 10
	err := inProgress(ctx, "closing the client")
	names := c.runningWork()
	if len(names) == 0 { // Close waits for the store or for the log
		return err
	}
	named := names[:min(len(names), mostNamed)]
	c.events.LogAndWait(eventlog.WorkLeft{Names: named, Count: len(names)})
	if waited < c.params.RenewInterval {
		return err // after a short deadline, programs of earlier releases expect exactly this text
	}
	list := quoteAll(named)
	if more := len(names) - len(named); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Errorf("%w (still running: %s)", err, list)
}

// runningWork returns the sorted names under which functions of the user run.
func (c *Client) runningWork() []string {
	names := make(map[string]bool)
	add := func(h holder) {
		for _, t := range h.heldTerms() {
			if term.Goroutine(t.engine()) != 0 {
				names[givenName(t.Name())] = true
			}
		}
		if e, ok := h.(*Election); ok && e.host.Revoking() {
			names[e.name] = true
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := range c.life.All() {
		switch r := r.(type) { // the schedules of a set are resources themselves
		case holder:
			add(r)
		case *Group:
			for p := range r.elections {
				if e := r.elections[p].Load(); e != nil {
					add(e)
				}
			}
		}
	}
	for t := range c.overruns.All() {
		names[givenName(t.Name())] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// givenName returns the name by which the program knows the lease of a key or a permit. It returns
// other names as they are.
func givenName(lease string) string {
	if slot, ok := permit.ParseName(lease); ok {
		return slot.Name
	}
	if stem, _ := job.Stem(lease); job.IsKeyName(lease, stem) {
		return stem
	}
	return lease
}
