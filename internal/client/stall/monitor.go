// Package stall gives up the work of a client whose watchdog has expired, together with the locks
// and keys that this work has taken (R74). It also knows the functions that have outlasted their
// terms. It sees resources only through the interfaces of holder.go.
package stall

import (
	"context"
	"sync"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/internal/watchdog"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// Monitor handles the stalls of one client. Set the first three fields before its first use.
type Monitor struct {
	Registry *lifecycle.Registry // of the client
	Mutex    *sync.Mutex         // guards Registry
	System   *actor.System       // runs the watchdogs
	Overruns Overruns            // the functions that have outlasted their terms

	stacks task.Stacks
	stalls batch[*stall]
}

// NewWatchdog returns a watchdog for the work on the calling goroutine.
func (m *Monitor) NewWatchdog(t *term.Term) *watchdog.Watchdog {
	goroutines := []uint64{task.Goroutine(), term.Goroutine(t)}
	return watchdog.New(watchdog.Config{
		Clock: m.System.Clock(),
		Spawn: func(b actor.Behavior) actor.Ref { return m.System.SpawnResting("watchdog "+t.Name(), b) },
		// If an operator has removed only this lease, the function keeps its locks. It also keeps
		// those that it takes after its stall.
		Lost: func() bool { return term.IsLost(t) },
		Stalled: func(ctx actor.Context, limit time.Duration) {
			ctx.Go(func(context.Context) actor.Message {
				m.stalls.Add(&stall{term: t, limit: limit, goroutines: goroutines}, m.handleStalls)
				return nil
			})
		},
	})
}

// stall is work whose watchdog has expired.
type stall struct {
	term       *term.Term
	limit      time.Duration
	goroutines []uint64

	owner Holder   // of the term; nil if the work has ended meanwhile
	parts []heldBy // what the work has started
}

// handleStalls gives up stalled work, and returns how long the search for it has taken.
func (m *Monitor) handleStalls(stalls []*stall) time.Duration {
	began := time.Now()
	m.findWork(stalls)
	took := time.Since(began)
	for _, s := range stalls {
		if s.owner != nil {
			m.stalled(s)
		}
	}
	return took
}

// stalled reports the work, and gives up all that it holds.
func (m *Monitor) stalled(s *stall) {
	t := s.term
	// The stack comes first, because the cancellation may unblock the work.
	event := observe.WorkStalled{
		Name:  t.Name(),
		Token: t.Token(),
		Limit: s.limit,
		Stack: m.stacks.Of(s.goroutines...),
	}
	for _, part := range s.parts {
		for _, inner := range part.terms {
			term.MarkStalled(inner)
		}
	}
	s.owner.ReportStall(event)
	s.owner.GiveUp(t)
	for _, part := range s.parts {
		part.GiveUp(part.terms[0])
	}
}

// Expire keeps renewals from extending the terms, and calls release when they are over.
func (m *Monitor) Expire(terms []*term.Term, release func()) {
	for _, t := range terms {
		left := m.Registry.Remaining(t) // before the clock, so that the cap keeps what Remaining has promised
		term.CapDeadline(t, m.System.Clock().Now().Add(left))
	}
	remaining := func() (left time.Duration) {
		for _, t := range terms {
			left = max(left, m.Registry.Remaining(t))
		}
		return left
	}
	m.System.SpawnResting("expiry "+terms[0].Name(), watchdog.NewExpiry(remaining, release))
}
