// Package nestedwait notices calls that have waited for a minute within a lock, which may be a deadlock.
package nestedwait

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/term"
)

// Patience is how long a call waits before it is reported, and the least time between two reports
// about one name.
const Patience = time.Minute

// Wait is a call that has waited for [Patience].
type Wait struct {
	Names  []string // for which it waits
	Within []string // the names of the locks that its caller holds, in order
	// Suppressed is the number of further calls for these names that have reached Patience since the
	// last report. Those that keep waiting are reported later.
	Suppressed int
}

type call struct {
	ctx        context.Context
	names      []string
	due        actor.Instant // of its report
	suppressed bool          // it was due before, and is counted
	done       bool          // it needs no report any more, but still tells which names are awaited
}

// quietTime follows a report about a name.
type quietTime struct {
	end        actor.Instant
	suppressed int // calls that no report has counted yet
}

// Watcher has the calls of one client that may be waiting within a lock. They share one timer, so that
// a call which gets its lock in time only adds and removes an entry. Set the exported fields before the
// first call. The methods are safe for concurrent use.
//
// Invariant: while a call awaits its report, the checker will get a check.
type Watcher struct {
	System *actor.System // runs the checker
	// TermsAround returns the terms from which the context of a call is derived. That call has not
	// returned yet, so a web framework cannot have reused the context.
	TermsAround func(ctx context.Context) []*term.Term
	// HeldNames returns the names of the lock or permit of each valid term.
	HeldNames func() map[*term.Term][]string
	// Report gets each long wait at most once. It may block until ctx ends.
	Report func(ctx context.Context, waits []Wait)

	mu       sync.Mutex
	waiting  map[uint64]call
	quiet    map[string]*quietTime // by name; the names of one report share it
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
	due := w.System.Clock().Now().Add(Patience)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.checker == nil {
		w.waiting, w.quiet = make(map[uint64]call), make(map[string]*quietTime)
		w.checker = w.System.SpawnResting("nested locks", actor.BehaviorFunc(w.receive))
	}
	w.lastID++
	w.waiting[w.lastID] = call{ctx: ctx, names: names, due: due}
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

// takeLongWaits returns the calls to report. next is the time until a further call is
// due, or zero if none is left.
func (w *Watcher) takeLongWaits(now actor.Instant) (waits []Wait, next time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var begun []*quietTime // by each of the waits
	for _, c := range w.takeDueCalls(now) {
		if q := w.runningQuietTime(c.names, now); q != nil {
			w.waiting[c.id] = c.postponedBy(q)
			continue
		}
		waits = append(waits, Wait{Names: c.names, Within: c.within})
		begun = append(begun, w.beginQuietTime(c.names, now))
	}
	for i, q := range begun {
		waits[i].Suppressed, q.suppressed = q.suppressed, 0
	}
	maps.DeleteFunc(w.quiet, func(_ string, q *quietTime) bool { return now.Sub(q.end) > Patience })

	for _, c := range w.waiting {
		if left := c.due.Sub(now); !c.done {
			next = min(left, cmp.Or(next, left))
		}
	}
	w.checking = next > 0
	return waits, next
}

// dueCall is a call whose report is due.
type dueCall struct {
	call
	id        uint64
	within    []string
	suspicion int // see suspicionOf
}

// takeDueCalls marks the calls whose reports are due as done, and returns those whose callers still
// hold a lock. The likely causes of a deadlock come first, and otherwise the oldest.
func (w *Watcher) takeDueCalls(now actor.Instant) (due []dueCall) {
	heldNames := sync.OnceValue(w.HeldNames)
	isAwaited := make(map[string]bool)
	for id, c := range w.waiting {
		for _, name := range c.names {
			isAwaited[name] = true
		}
		if c.done || now.Before(c.due) {
			continue
		}
		w.waiting[id] = call{names: c.names, done: true}
		if within := w.namesAround(c, heldNames()); len(within) > 0 {
			due = append(due, dueCall{call: c, id: id, within: within})
		}
	}
	for i, c := range due {
		due[i].suspicion = suspicionOf(c, isAwaited)
	}
	slices.SortFunc(due, func(a, b dueCall) int {
		return cmp.Or(cmp.Compare(b.suspicion, a.suspicion), cmp.Compare(a.id, b.id))
	})
	return due
}

// suspicionOf returns 2 if the caller of c holds a name for which it waits, 1 if it holds one for
// which a different nested call waits, and otherwise 0.
func suspicionOf(c dueCall, isAwaited map[string]bool) (suspicion int) {
	for _, name := range c.within {
		if !isAwaited[name] {
			continue
		}
		if slices.Contains(c.names, name) {
			return 2
		}
		suspicion = 1
	}
	return suspicion
}

// namesAround returns the names of the locks that the caller of c still holds.
func (w *Watcher) namesAround(c call, held map[*term.Term][]string) (names []string) {
	for _, t := range w.TermsAround(c.ctx) {
		names = append(names, held[t]...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// runningQuietTime returns the quiet time of one of the names, or nil if all may be reported.
func (w *Watcher) runningQuietTime(names []string, now actor.Instant) *quietTime {
	for _, name := range names {
		if q := w.quiet[name]; q != nil && now.Before(q.end) {
			return q
		}
	}
	return nil
}

// beginQuietTime replaces the quiet times of names, and takes their counts over.
func (w *Watcher) beginQuietTime(names []string, now actor.Instant) *quietTime {
	q := &quietTime{end: now.Add(Patience)}
	for _, name := range names {
		if last := w.quiet[name]; last != nil && last != q {
			q.suppressed += last.suppressed
			last.suppressed = 0
		}
		w.quiet[name] = q
	}
	return q
}

// postponedBy returns c with its report moved to the end of q, and counts it as suppressed. The
// report is postponed and not dropped: c may be in a deadlock, even if the call that was just
// reported for the same name only waits in a long queue.
func (c call) postponedBy(q *quietTime) call {
	if !c.suppressed {
		q.suppressed++
	}
	c.due, c.suppressed = q.end, true
	return c
}
