package simba

import (
	"context"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/watchdog"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/task"
	"github.com/simba-go/simba/term"
)

// ErrStalled is the cause of the context of work whose [Term.Watchdog] has expired. The error of that
// work matches it, too.
var ErrStalled = task.ErrStalled

// Watchdog promises that the work under this term calls Watchdog again, or returns, within d. Zero or
// less turns the watchdog off, as before an idle wait. So does the return of the function, or the
// release of the lock. A goroutine that continues the work of OnElected may turn it on again; after a
// task or a run has returned, that has no effect. A repeated call is about as cheap as [Term.Valid].
//
// If d passes, the work has stalled, and moves to a different process:
//
//   - Its context is cancelled with the cause [ErrStalled], and a handover begins, without a [Drain].
//     The term stays valid until the function has returned, for t.Remaining() at most.
//   - That counts as one failure, unless the function still returns nil while its term is valid. An
//     election steps down even with the policy [Hold] or [Restart]. [Client.Lead], [Client.WithLock]
//     and [Client.Once] return an error that matches ErrStalled, when the function has returned.
//     [Permanent] and [RetryAfter] apply if a run returns them during its term. A later result counts
//     for nothing. Package jobs shows the failure, except for Elect, Lead, a lock or a permit.
//   - The permit of [LimitRuns] is given up likewise. So are the locks, permits, keys and calls of Lead
//     that the work has started with its context or that of such a lock, even through WithoutCancel.
//   - The log has an error, with up to 32 KiB of the stacks of the work and of the goroutines that it
//     has started. Taking stacks pauses the process, so a client does that at most once a minute.
//
// Go cannot stop the function, so it may wake up while its successor runs. Protect its writes with
// [Term.Token]. A lost term is no stall, and neither is the time for which the process was frozen.
func (t *Term) Watchdog(d time.Duration) {
	w := term.Watchdog(t.engine())
	if w == nil {
		c := t.client()
		if d <= 0 || c == nil {
			return
		}
		w = term.AddWatchdog(t.engine(), c.newWatchdog(t))
	}
	w.Set(d)
}

// newWatchdog returns a watchdog for the work on the calling goroutine.
func (c *Client) newWatchdog(t *Term) *watchdog.Watchdog {
	goroutines := []uint64{task.Goroutine(), term.Goroutine(t.engine())}
	return watchdog.New(watchdog.Config{
		Clock: c.system.Clock(),
		Spawn: func(b actor.Behavior) actor.Ref { return c.system.SpawnResting("watchdog "+t.Name(), b) },
		// If an operator has removed only this lease, the function keeps its locks. It also keeps
		// those that it takes after its stall.
		Lost: func() bool { return term.IsLost(t.engine()) },
		Stalled: func(ctx actor.Context, limit time.Duration) {
			ctx.Go(func(context.Context) actor.Message {
				c.stalls.Add(&stall{term: t, limit: limit, goroutines: goroutines}, c.handleStalls)
				return nil
			})
		},
	})
}

// stall is work whose watchdog has expired.
type stall struct {
	term       *Term
	limit      time.Duration
	goroutines []uint64

	owner holder   // of the term; nil if the work has ended meanwhile
	parts []heldBy // what the work has started
}

// handleStalls gives up stalled work, and returns how long the search for it has taken.
func (c *Client) handleStalls(stalls []*stall) time.Duration {
	began := time.Now()
	c.findWork(stalls)
	took := time.Since(began)
	for _, s := range stalls {
		if s.owner != nil {
			c.stalled(s)
		}
	}
	return took
}

// stalled reports the work, and gives up all that it holds.
func (c *Client) stalled(s *stall) {
	t := s.term
	// The stack comes first, because the cancellation may unblock the work.
	event := observe.WorkStalled{Name: t.Name(), Token: t.Token(), Limit: s.limit, Stack: c.stacks.Of(s.goroutines...)}
	for _, part := range s.parts {
		for _, inner := range part.terms {
			term.MarkStalled(inner.engine())
		}
	}
	s.owner.reportStall(event)
	s.owner.giveUp(t)
	for _, part := range s.parts {
		part.giveUp(part.terms[0])
	}
}

// holder is a resource with terms: an election, a lock or a call of Once.
type holder interface {
	// heldTerms returns the terms under which its work runs. The caller holds the client's mutex.
	heldTerms() []*Term
	// callContext returns the context of the call that has started it, or nil. The caller holds the
	// client's mutex.
	callContext() context.Context
	// reportStall emits the event about its own work.
	reportStall(observe.WorkStalled)
	// giveUp cancels the stalled work under one of those terms, and frees the leases when that work
	// has returned, or its time is over. It may be called again.
	giveUp(t *Term)
}

// heldTerms implements holder. Between the runs of a task, no work can stall.
func (e *Election) heldTerms() []*Term {
	if f := e.run.Load(); f != nil {
		return []*Term{(*Term)(f.Leads)}
	}
	if t := e.Term(); t != nil && (e.host.Task == nil || term.Goroutine(t.engine()) != 0) {
		return []*Term{t}
	}
	return nil
}

// callContext implements holder.
func (e *Election) callContext() context.Context { return e.host.Values }

// reportStall implements holder.
func (e *Election) reportStall(event observe.WorkStalled) { e.host.Sink(event) }

// giveUp implements holder.
func (e *Election) giveUp(t *Term) {
	if e.results != nil {
		e.results.Stalled(t.engine(), ErrStalled)
	}
	if e.host.Task == nil { // OnElected may have left the work to goroutines that watch only the term
		term.Interrupt(t.engine(), ErrStalled)
	}
	e.ref.Tell(election.Stall{Term: t.engine()})
}

// heldTerms implements holder.
func (l *Locks) heldTerms() []*Term { return l.terms }

// callContext implements holder.
func (l *Locks) callContext() context.Context { return l.values }

// reportStall implements holder.
func (l *Locks) reportStall(event observe.WorkStalled) { l.client.lockSink(event) }

// giveUp implements holder. The names of LockAll were taken for the same work, so all of them go.
func (l *Locks) giveUp(*Term) {
	l.client.expire(l.terms, l.requestRelease)
	l.client.mu.Lock()
	cancel := l.cancelFunc
	l.client.mu.Unlock()
	if cancel != nil {
		cancel(ErrStalled)
		return
	}
	for _, t := range l.terms {
		term.Interrupt(t.engine(), ErrStalled)
	}
}

// expire keeps renewals from extending the terms, and calls release when they are over.
func (c *Client) expire(terms []*Term, release func()) {
	for _, t := range terms {
		left := t.Remaining() // before the clock, so that the cap keeps what Remaining has promised
		term.CapDeadline(t.engine(), c.system.Clock().Now().Add(left))
	}
	remaining := func() (left time.Duration) {
		for _, t := range terms {
			left = max(left, t.Remaining())
		}
		return left
	}
	c.system.SpawnResting("expiry "+terms[0].Name(), watchdog.NewExpiry(remaining, release))
}
