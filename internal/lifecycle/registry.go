// Package lifecycle decides which calls a closing client serves (caller.go), in which order its
// resources end (close.go), and when work under a lock (interrupt.go) or a key (drain.go) is cancelled.
// It is no actor, because it outlives the client's actors.
package lifecycle

import (
	"iter"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/task"
)

// Phase says when Close ends a resource for which no function is responsible.
type Phase int

// The phases, in order.
const (
	HandOver Phase = iota // work that a different process continues
	Cancel                // other functions, and calls that wait
	Release               // locks that the user holds
)

// Config configures a registry. It has functions instead of an interface, so that the client's types
// need no further exported methods.
type Config[R comparable] struct {
	// Mutex guards the registry. It is the client's, so that a lock needs only one.
	Mutex         *sync.Mutex
	Callers       *task.CallerTracker // of the client
	RenewInterval time.Duration       // of its session

	Phase func(R) Phase         // runs under Mutex
	Drain func(R) time.Duration // how long work may go on after Stop; runs under Mutex
	Waits func(R) bool          // it could win a name that a different resource frees
	Stop  func(R)               // starts the end of a resource, and may be called again

	LockPatience func() time.Duration // how long work under a lock may outlast a cancellation that comes now
	Interrupt    func(R)              // cancels the contexts of a lock, which stays valid; runs under Mutex
}

// Registry has the resources of a client: its elections, groups, locks and calls of Once.
type Registry[R comparable] struct {
	Gate
	config    Config[R]
	resources map[R]Caller

	// These are zero until Close begins.
	lease       time.Duration  // of the session
	drain       time.Duration  // the longest one
	firstPhase  time.Duration  // how long the second phase waits for the first
	patience    time.Duration  // how long Close waits for functions after the last drain
	drainsUntil time.Time      // when the longest drain is over
	draining    int            // the number of resources that have a drain
	drainEnded  time.Time      // when a resource with a drain has last ended
	stopping    map[R]struct{} // the resources for which Close waits
	allStopped  chan struct{}  // closed when none of those is left

	givesUp       atomic.Pointer[time.Time] // see TimeLeft
	interruptions interruptions
}

// New returns an empty registry.
func New[R comparable](c Config[R]) *Registry[R] {
	gate := Gate{newMilestone(), newMilestone(), newMilestone(), c.Callers}
	return &Registry[R]{Gate: gate, config: c, resources: make(map[R]Caller)}
}

// Add adds r if the client serves its caller, and reports whether it does. It needs the mutex.
func (g *Registry[R]) Add(from Caller, r R) bool {
	if !g.Admits(from) {
		return false
	}
	g.resources[r] = from
	if !g.drainsUntil.IsZero() && g.config.Drain(r) > 0 {
		g.draining++
		g.planGivingUp()
	}
	return true
}

// Remove removes a resource that has ended, and reports whether it was there. It needs the mutex.
func (g *Registry[R]) Remove(r R) bool {
	if _, ok := g.resources[r]; !ok {
		return false
	}
	delete(g.resources, r)
	if !g.drainsUntil.IsZero() && g.config.Drain(r) > 0 {
		g.drainEnded = time.Now()
		g.draining--
		g.planGivingUp()
	}
	g.stopAwaiting(r)
	return true
}

// stopAwaiting lets the current phase of Close end without r. It needs the mutex.
func (g *Registry[R]) stopAwaiting(r R) {
	if _, ok := g.stopping[r]; ok {
		delete(g.stopping, r)
		if len(g.stopping) == 0 {
			close(g.allStopped)
		}
	}
}

// All yields the resources with their callers. It needs the mutex.
func (g *Registry[R]) All() iter.Seq2[R, Caller] { return maps.All(g.resources) }
