package lifecycle

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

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

// InterruptAfter interrupts a lock if the function that has taken it is cancelled, and does not return
// in time. held ends with the lock.
func (g *Registry[R]) InterruptAfter(held context.Context, f *Function, lock R) {
	for outer := f; outer != nil; outer = outer.Outer() {
		if outer.Leads != nil {
			g.interruptions.leaders.Store(outer.Leads, nil)
		}
	}
	isLate := func() bool {
		select {
		case <-time.After(g.config.LockPatience()):
			return !f.HasReturned()
		case <-held.Done():
			return false
		}
	}
	afterFuncUntil(f, held, func() { g.interruptIf(isLate, lock) })
}

// InterruptAfterDrains plans to interrupt locks that belong to no function. watched says that work may
// wait for one of their contexts. The caller must call run on a new goroutine.
func (g *Registry[R]) InterruptAfterDrains(locks []R, watched bool) (run func()) {
	g.interruptions.anywhere.Store(watched)
	patience := g.config.LockPatience()
	isLate := func() bool { return g.awaitDrains(g.Stopped, patience) }
	return func() { g.interruptIf(isLate, locks...) }
}

// interruptIf waits for isLate, and interrupts the locks if it returns true.
func (g *Registry[R]) interruptIf(isLate func() bool, locks ...R) {
	g.interruptions.count.Add(1) // before the wait, which may end at the same time as that of Close
	if !isLate() {
		g.interruptions.count.Add(-1)
		return
	}
	g.config.Mutex.Lock()
	defer g.config.Mutex.Unlock()
	for _, lock := range locks {
		g.config.Interrupt(lock)
	}
}

// Interrupts reports whether Close has interrupted a lock, or waits to do so.
func (g *Registry[R]) Interrupts() bool { return g.interruptions.count.Load() > 0 }

// LockExtension returns for how long Close may leave a leader's work unaware of its handover. The term,
// which may be nil, is extended by that time, but not beyond the moment at which Close frees its lease.
func (g *Registry[R]) LockExtension(t *term.Term) time.Duration {
	if _, ok := g.interruptions.leaders.Load(t); t == nil || !ok && !g.interruptions.anywhere.Load() {
		return 0
	}
	left := t.Remaining()
	extended := g.TimeLeft(left + g.config.LockPatience())
	return max(extended-left, 0)
}
