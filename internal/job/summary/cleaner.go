package summary

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// The pauses between two cleanups.
const (
	idleCleanup = 6 * time.Hour // for what other clients have left
	busyCleanup = time.Hour     // after this client has kept a key
)

// cleanupOdds is the number of new names for which one client begins a cleanup immediately.
const cleanupOdds = 16

// CleanupDue is the timer of the next cleanup. Package simbatest skips idle time although it runs.
type CleanupDue struct{}

// cleaner is the part of the summarizer that decides when to look for obsolete summaries. A summary
// cannot have a lifetime instead, because operators find jobs by listing the notes without one.
//
// Invariant: at most one cleanup is under way, and exactly one timer runs.
type cleaner struct {
	SummarizerConfig
	timer       actor.Timer
	busy        bool      // this client has kept a key
	hasBegun    bool      // this client has begun a cleanup
	cleanup     actor.Ref // under way, or nil
	delaysFlush bool      // a new name has started that cleanup
}

func (c *cleaner) plan(ctx actor.Context) {
	pause := idleCleanup
	if c.busy {
		pause = busyCleanup
	}
	if c.timer != nil {
		c.timer.Stop()
	}
	c.timer = ctx.After(pause, CleanupDue{})
}

// summaryWritten is called when the store has the summary of a kept key.
//
// A process may complete one key and exit, so it never waits for the timer. Only new names add
// summaries, so some of them start a cleanup. A command that always uses one name pays nothing.
func (c *cleaner) summaryWritten(ctx actor.Context, name string, isNew bool) {
	if !c.busy {
		c.busy = true
		c.plan(ctx)
	}
	if isNew && !c.hasBegun && startsCleanup(name) {
		c.begin(ctx)
		c.delaysFlush = true
	}
}

func startsCleanup(name string) bool { return job.Digest(name)[0]%cleanupOdds == 0 }

func (c *cleaner) begin(ctx actor.Context) {
	if c.cleanup == nil {
		config := c.SummarizerConfig
		if !c.busy {
			config.Events = observe.Discard // a client that keeps no keys may lack the permission
		}
		c.hasBegun, c.cleanup = true, ctx.Spawn("cleanup", &cleanup{SummarizerConfig: config})
	}
	c.plan(ctx)
}

func (c *cleaner) exited(ref actor.Ref) {
	if ref == c.cleanup {
		c.cleanup, c.delaysFlush = nil, false
	}
}
