package lifecycle

import (
	"context"
	"time"

	"github.com/simba-go/simba/term"
)

// During Close, the key of a worker begins its drain later than its run is cancelled: when a key
// without a Drain would be cancelled. For a worker with the context of the run's term, that can be as
// late as the end of that term. So the term is extended by the time that the key gains, or its
// cleanup would overlap the next leader's run (R74a).

// watchWorkerKey extends the term of the run for which a key works, if Close cancels that run.
// drained is the context of the key's function.
func (g *Registry) watchWorkerKey(drained context.Context, d *Drain) {
	run := runOf(d.Worker)
	// The worker of a key within a run does not notice the end of the run's term. A key that it begins
	// during Close goes on like one without a Drain, even beyond that term.
	if run == nil || run != d.Worker && g.Closing.Err() != nil {
		return
	}
	afterFuncUntil(d.Worker, drained, func() {
		if g.Closing.Err() != nil {
			g.extendTerm(drained, run.Leads, d)
		}
	})
}

// runOf returns the task or run for which f works, or nil. f may be nil.
func runOf(f *Function) *Function {
	if f == nil {
		return nil
	}
	for outer := range f.outwards() {
		if outer.Leads != nil {
			return outer
		}
	}
	return nil
}

// extendTerm is called when the function of a key's worker is cancelled. It waits until the key is
// cancelled or returns, and adds to t the time by which that is later than the key's Drain from now.
//
// For example, with 15 s left of the term, a Drain of 4 s and a renew interval of 5 s:
//
//	 0 s    The worker's function is cancelled.
//	 4 s    dueAt: a drain that had begun at 0 s would end (own). A key that has ended by now adds
//	        nothing. One that ends at 10 s has gained 6 s, so the term then lasts until 21 s.
//	14.5 s  The wait ends (inTerm). If the key still runs, the term is extended to 30 s.
//	15 s    endsAt: the term would have ended. d.Stop begins the key's drain, unless it has begun.
//	19 s    The key is cancelled at the latest (drained).
//	30 s    The term ends. The key has had 11 s for its cleanup, as it would have had from 4 s.
//
// The term is not extended if it has no cap, if its work has stalled, or if the wait ends before
// dueAt. No extension goes beyond the time at which Close gives up.
func (g *Registry) extendTerm(drained context.Context, t *term.Term, d *Drain) {
	usualEnd, left := term.Cap(t)
	if left <= 0 {
		return
	}
	endsAt := time.Now().Add(left)
	extend := func(by time.Duration) {
		left := time.Until(endsAt)
		if !term.HasStalled(t) {
			term.RaiseCap(t, usualEnd.Add(g.TimeLeft(left+by)-left))
		}
	}
	// A term that has ended cannot be extended, so the wait ends a moment earlier.
	inTerm, cancel := context.WithDeadline(drained, endsAt.Add(-g.config.RenewInterval/10))
	defer cancel()
	own, cancel := context.WithTimeout(g.Drained, d.Length)
	defer cancel()
	if waitFor(inTerm, own.Done()); inTerm.Err() != nil {
		return
	}
	dueAt := time.Now()
	if <-inTerm.Done(); drained.Err() != nil {
		extend(time.Since(dueAt))
		return
	}
	// The key's drain begins at the latest when the term would have ended.
	extend(endsAt.Sub(dueAt) + d.Length)
	select {
	case <-time.After(time.Until(endsAt)):
		d.Stop()
	case <-drained.Done():
	}
}
