package notestore

import (
	"context"
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job/notecall"
	"github.com/simba-go/simba/observe"
)

// WillExpire tells the batcher that its client is about to write a note with this Lifetime, or to
// delete one. The batcher then sweeps more often, until that note is gone.
type WillExpire struct{ Lifetime time.Duration }

// The pauses between two sweeps.
const (
	idleSweep = time.Hour   // for what other clients have left
	busySweep = time.Minute // while notes of this client have a lifetime
	moreSweep = 10 * time.Millisecond
)

// sweeper is the part of the batcher that removes notes that are gone.
//
// Invariant: exactly one timer runs, for the next sweep or for the timeout of the one under way.
//
// It sweeps at the client's first kept key, after every 1,000, and at the intervals above.
type sweeper struct {
	BatcherConfig
	timer     actor.Timer
	lastID    uint64
	call      uint64        // the ID of the sweep that is under way, or 0
	failing   bool          // the last sweep has failed
	slow      bool          // the last sweep has timed out
	writes    int           // since the last sweep began
	busyUntil actor.Instant // when the last note of this client is gone and swept; zero if it had none
}

// SweepDue is the timer of the next sweep. Package simbatest skips idle time although it runs.
type SweepDue struct{}

func (s *sweeper) receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		s.timer = ctx.After(idleSweep, SweepDue{})
	case WillExpire:
		s.willExpire(ctx, m.Lifetime)
	case SweepDue:
		switch {
		case s.call != 0:
			s.answered(ctx, false, notecall.ErrNoAnswer)
		case s.extended():
			s.begin(ctx)
		default:
			s.plan(ctx, false)
		}
	case *backend.SweepNotesAnswer:
		if m.ID == s.call {
			s.answered(ctx, m.More, m.Err)
		}
	}
}

// willExpire begins the first sweep immediately, because a process may complete one key and exit.
func (s *sweeper) willExpire(ctx actor.Context, lifetime time.Duration) {
	now := ctx.Now()
	idle := !s.isBusy(now)
	if until := now.Add(lifetime + busySweep); idle || until > s.busyUntil {
		s.busyUntil = until
	}
	s.writes++
	if s.call == 0 && (idle || s.writes >= backend.MaxBatch) {
		s.begin(ctx)
	}
}

func (s *sweeper) isBusy(now actor.Instant) bool { return s.busyUntil != 0 && now < s.busyUntil }

func (s *sweeper) begin(ctx actor.Context) {
	s.lastID++
	s.timer.Stop()
	s.call, s.writes, s.timer = s.lastID, 0, ctx.After(s.Timeout, SweepDue{})
	call := backend.Call{ID: s.call, ReplyTo: ctx.Self(), Timeout: s.Timeout}
	ctx.Send(s.Store, &backend.SweepNotesRequest{Call: call})
}

// answered warns of a failure. It loses nothing, but the store fills up if no later sweep succeeds.
func (s *sweeper) answered(ctx actor.Context, more bool, err error) {
	wasSlow := s.slow
	s.slow = err == notecall.ErrNoAnswer || errors.Is(err, context.DeadlineExceeded) //deterministic:ignore it compares with a constant error
	switch {
	case s.slow && !wasSlow: // the store may only have stalled
	case errors.Is(err, backend.ErrNoExtendedNotes): // before its migration, the store has nothing to sweep
	case err != nil:
		s.failing = true
		s.Sink(observe.CallFailed{Operation: observe.Sweep, Err: err})
	case s.failing:
		s.failing = false
		s.Sink(observe.CallsResumed{Operation: observe.Sweep})
	}
	s.plan(ctx, more)
}

func (s *sweeper) plan(ctx actor.Context, more bool) {
	pause := idleSweep
	switch {
	case more:
		pause = moreSweep
	case s.isBusy(ctx.Now()):
		pause = busySweep
	}
	s.timer.Stop()
	s.call, s.timer = 0, ctx.After(pause, SweepDue{})
}
