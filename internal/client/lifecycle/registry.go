// Package lifecycle decides which calls a closing client serves (caller.go), in which order its
// resources end (close.go), and when work under a lock (interrupt.go) or a key (drain.go,
// worker_keys.go) is cancelled. holders.go waits for the locks that the program holds, and
// progress.go lets the callers of Close wait for its work. It is no actor, because it outlives the client's actors.
package lifecycle

import (
	"iter"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/term"
)

// Config configures a registry. All fields are required.
type Config struct {
	// Mutex guards the registry. It is the client's, so that a lock needs only one.
	Mutex         *sync.Mutex
	Callers       *task.CallerTracker // of the client
	RenewInterval time.Duration       // of its session, as configured
	DefaultLease  time.Duration       // of a client

	// Granted returns the renew interval and the lease duration that are in force.
	Granted func() (interval, lease time.Duration)
	// AwaitsReleases reports whether work may run under a held lock, so that Close must wait for it.
	AwaitsReleases func() bool
	// NotReleased receives the terms for whose release Close has waited in vain.
	NotReleased func([]*term.Term)
}

// Registry has the resources of a client: its elections, groups, locks and calls of Once.
type Registry struct {
	Gate
	config    Config
	resources map[Resource]Caller

	// These are zero until Close begins.
	deadline    time.Time             // of the first Close; may stay zero
	lease       time.Duration         // of the session
	drain       time.Duration         // the longest one
	askedDrain  time.Duration         // the longest one that is no default
	firstPhase  time.Duration         // how long the second phase waits for the first
	afterDrains time.Duration         // how long Close waits for functions after the last drain
	drainsUntil time.Time             // when the longest drain is over
	draining    int                   // the number of resources that have a drain
	drainEnded  time.Time             // when a resource with a drain has last ended
	stopping    map[Resource]struct{} // the resources for which Close waits
	allStopped  chan struct{}         // closed when none of those is left

	givesUp       atomic.Pointer[time.Time] // see TimeLeft
	interruptions interruptions
	progress      progress
}

// New returns an empty registry.
func New(c Config) *Registry {
	return &Registry{
		Gate: Gate{
			Closing:    newMilestone(),
			Drained:    newMilestone(),
			Stopped:    newMilestone(),
			LocksEnded: newMilestone(),
			callers:    c.Callers,
		},
		config:    c,
		resources: make(map[Resource]Caller),
	}
}

// Add adds r if the client serves its caller, and reports whether it does. It needs the mutex.
func (g *Registry) Add(from Caller, r Resource) bool {
	if !g.Admits(from) {
		return false
	}
	g.resources[r] = from
	if drainsByDefault(r) {
		g.hasDefaultDrain.Store(true)
	}
	if !g.drainsUntil.IsZero() && drainOf(r) > 0 {
		g.draining++
		g.planGivingUp()
	}
	return true
}

// Remove removes a resource that has ended, and reports whether it was there. It needs the mutex.
func (g *Registry) Remove(r Resource) bool {
	if _, ok := g.resources[r]; !ok {
		return false
	}
	delete(g.resources, r)
	if !g.drainsUntil.IsZero() && drainOf(r) > 0 {
		g.drainEnded = time.Now()
		g.draining--
		g.planGivingUp()
	}
	g.stopAwaiting(r)
	return true
}

// stopAwaiting lets the current phase of Close end without r. It needs the mutex.
func (g *Registry) stopAwaiting(r Resource) {
	if _, ok := g.stopping[r]; ok {
		delete(g.stopping, r)
		if len(g.stopping) == 0 {
			close(g.allStopped)
		}
	}
}

// All yields the resources with their callers. It needs the mutex.
func (g *Registry) All() iter.Seq2[Resource, Caller] { return maps.All(g.resources) }
