package lifecycle

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/term"
)

// Close releases a lock only after the work under it has returned. That work may be about to finish,
// or may wait for the lock's context forever. Close cannot tell which, so it waits first and cancels
// that context afterwards: finished work matters more than a quick exit.

// interruptions is the state of the locks whose contexts Close cancels.
type interruptions struct {
	count    atomic.Int64 // of those that Close has made or may still make
	leaders  sync.Map     // its keys are the *term.Term whose functions have taken such a lock
	anywhere atomic.Bool  // a watched lock was taken without the context of a function
}

// LockDelay returns for how long work under a lock may continue if its function is cancelled now.
// With the default timing, that is 5 s. A deadline in 2 s makes it 1.5 s, and one in 20 s makes it
// 8.75 s, which leaves time for a cleanup before the session is closed.
func (g *Registry) LockDelay() time.Duration {
	interval, lease := g.config.Granted()
	// A third of the lease is the usual renew interval. Work must not get less time only because
	// the program renews more often, nor much more because its lease is long.
	delay := max(interval, min(lease, g.config.DefaultLease)/3)
	if g.deadline.IsZero() {
		return delay
	}
	left := time.Until(g.deadline)
	// A far deadline is shared equally between the work and its cleanup. But a term is only sure to
	// have a lease minus a renew interval, and an eighth of that stays for the cleanup.
	longest := (lease - interval) / 8 * 7
	delay = max(delay, min(left/2, longest))
	// A near deadline keeps a quarter for the cleanup and the release.
	return min(delay, left/4*3)
}

// InterruptLocks plans the cancellation for the locks that are held when Close begins. Any function
// may depend on a lock whose call had no function's context, so those come after all drains. It
// needs the mutex. The caller must call run on a new goroutine, unless it is nil.
func (g *Registry) InterruptLocks() (run func()) {
	var others []Holder
	watched := false // the program has asked for a context, so work may wait for it
	for r, from := range g.resources {
		if r.Phase() != Release {
			continue
		}
		lock := r.(Holder)
		if from.Function.IsActive() {
			g.interruptAfter(from.Function, lock)
			continue
		}
		others = append(others, lock)
		watched = watched || slices.ContainsFunc(lock.Terms(), term.HasWorkContext)
	}
	if len(others) == 0 {
		return nil
	}
	g.interruptions.anywhere.Store(watched)
	delay := g.LockDelay()
	isLate := func() bool { return g.awaitDrains(g.Stopped, delay) }
	return func() { g.interruptIf(isLate, others...) }
}

// InterruptIfClosing is for a lock that a call with ctx has just acquired. It spares a lock that a
// cancelled function takes for its cleanup. It needs the mutex.
func (g *Registry) InterruptIfClosing(ctx context.Context, lock Holder) {
	if g.Closing.Err() == nil {
		return
	}
	f := g.FunctionOf(ctx)
	// A cleanup has detached its context from the cancellation of its function.
	isCleanup := f.IsActive() && f.Err() != nil && ctx.Err() == nil
	if f.IsActive() && !isCleanup {
		g.interruptAfter(f, lock)
	} else if run := g.CallerOf(ctx).WorksFor(); run != nil {
		g.interruptAfter(run, lock)
	}
}

// interruptAfter interrupts a lock if the function that has taken it is cancelled, and does not return
// in time. It needs the mutex.
func (g *Registry) interruptAfter(f *Function, lock Holder) {
	held := lock.Terms()[0].Context()
	for outer := f; outer != nil; outer = outer.Outer() {
		if outer.Leads != nil {
			g.interruptions.leaders.Store(outer.Leads, nil)
		}
	}
	isLate := func() bool {
		select {
		case <-time.After(g.LockDelay()):
			return !f.HasReturned()
		case <-held.Done():
			return false
		}
	}
	afterFuncUntil(f, held, func() { g.interruptIf(isLate, lock) })
}

// interruptIf waits for isLate, and interrupts the locks if it returns true.
func (g *Registry) interruptIf(isLate func() bool, locks ...Holder) {
	g.interruptions.count.Add(1) // before the wait, which may end at the same time as that of Close
	if !isLate() {
		g.interruptions.count.Add(-1)
		return
	}
	g.config.Mutex.Lock()
	defer g.config.Mutex.Unlock()
	for _, lock := range locks {
		if lock.Phase() != Release { // a function runs under it by now
			continue
		}
		for _, t := range lock.Terms() {
			term.Interrupt(t, task.ErrHandover)
		}
	}
}

// Interrupts reports whether Close has interrupted a lock, or waits to do so.
func (g *Registry) Interrupts() bool { return g.interruptions.count.Load() > 0 }

// LockExtension returns for how long Close may leave a leader's work unaware of its handover. The term,
// which may be nil, is extended by that time, but not beyond the moment at which Close frees its lease.
// The term still ends with the session, and a handover that began before Close gets no extension.
func (g *Registry) LockExtension(t *term.Term) time.Duration {
	if t == nil {
		return 0
	}
	_, hasTakenLock := g.interruptions.leaders.Load(t)
	mayUseAnyLock := g.interruptions.anywhere.Load()
	if !hasTakenLock && !mayUseAnyLock {
		return 0
	}
	left := t.Remaining()
	extended := g.TimeLeft(left + g.LockDelay())
	return max(extended-left, 0)
}
