// Package nestedwait notices calls that have waited for a minute within a lock, which may be a deadlock.
package nestedwait

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/term"
)

// Patience is how long a call waits before it is reported.
const Patience = time.Minute

// Wait is a call that has waited for [Patience].
type Wait struct {
	Names  []string     // for which it waits
	Within []*term.Term // from which its context is derived; they may have ended
}

type call struct {
	ctx   context.Context
	names []string
	began actor.Instant
}

// Watcher has the calls of one client that may be waiting within a lock. They share one timer, so that
// a call which gets its lock in time only adds and removes an entry. Set the exported fields before the
// first call. The methods are safe for concurrent use.
//
// Invariant: while a call is waiting, the checker will get a check.
type Watcher struct {
	System *actor.System // runs the checker
	// TermsAround returns the terms from which the context of a call is derived. That call has not
	// returned yet, so a web framework cannot have reused the context.
	TermsAround func(ctx context.Context) []*term.Term
	// Report gets each long wait once. It may block until ctx ends.
	Report func(ctx context.Context, waits []Wait)

	mu       sync.Mutex
	waiting  map[uint64]call // without those that were reported
	lastID   uint64
	checker  actor.Ref // nil until the first call
	checking bool      // the checker will get a check
}

// The messages of the checker.
type (
	start struct{} // starts its timer
	check struct{} // comes from that timer
)

// Begin adds a call that may have to wait for names, and returns the id for [Watcher.End].
func (w *Watcher) Begin(ctx context.Context, names []string) (id uint64) {
	began := w.System.Clock().Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.checker == nil {
		w.waiting = make(map[uint64]call)
		w.checker = w.System.SpawnResting("nested locks", actor.BehaviorFunc(w.receive))
	}
	w.lastID++
	w.waiting[w.lastID] = call{ctx, names, began}
	if !w.checking {
		w.checking = true
		w.checker.Tell(start{})
	}
	return w.lastID
}

// End removes a call that has returned.
func (w *Watcher) End(id uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.waiting, id)
}

// receive is the behaviour of the checker.
func (w *Watcher) receive(ctx actor.Context, msg actor.Message) {
	switch msg.(type) {
	case start: // even if the call has returned, or each call would wake the checker
		ctx.After(Patience, check{})
	case check:
		waits, next := w.takeLongWaits(ctx.Now())
		if next > 0 {
			ctx.After(max(next, time.Second), check{}) // a report may read all locks of the client
		}
		if len(waits) > 0 {
			ctx.Go(func(ctx context.Context) actor.Message {
				w.Report(ctx, waits)
				return nil
			})
		}
	}
}

// takeLongWaits removes and returns the calls that have waited for Patience. next is the time until
// a further call is due, or zero if none is left.
func (w *Watcher) takeLongWaits(now actor.Instant) (waits []Wait, next time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, c := range w.waiting {
		if left := Patience - now.Sub(c.began); left > 0 {
			next = min(left, cmp.Or(next, left))
			continue
		}
		delete(w.waiting, id)
		waits = append(waits, Wait{c.names, w.TermsAround(c.ctx)})
	}
	w.checking = next > 0
	return waits, next
}
