package sim

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// scheduleContract checks the snapshots of a schedule, its notes, and the ticks of a cron line that is not durable. monitor_rhythm.go checks the
// other ticks.
type scheduleContract struct {
	*rhythm
	view     atomic.Pointer[schedule.Snapshot]
	progress atomic.Pointer[schedule.Progress]
	ref      actor.Ref

	want      schedule.Snapshot // from the events, without State, Next and LastErr
	lastErr   error
	term      *term.Term
	cancelled bool
	stopped   bool // the first cancellation of the run was a handover, before its timeout
	halted    bool // the run was cancelled
	running   bool
	stalled   bool                 // the schedule has seen that the run has stalled
	counted   bool                 // the term of that run is over, which counts as its failure
	note      *backend.NoteRequest // the call for the tick that is under way, or nil
	failures  int                  // of such calls, in a row
	// locksNote says that the schedule waits for the lease of its record, or of a moved checkpoint:
	// for the first time, or after it has lost that lease. A read of its own name then only asks
	// whether it still leads, and shares the back-off of that note.
	locksNote bool
	covered   schedule.Moment // ticks of a cron line up to this moment need no run
}

// maxScheduleSleep is the longest time after which a schedule notices that the machine has slept, or that the wall clock was set.
const maxScheduleSleep = 30 * time.Second

func (c *scheduleContract) check(s *step) {
	switch m := s.received.(type) {
	case election.StartTask:
		c.term, c.cancelled, c.covered = m.Term, false, c.wallClock+schedule.Moment(c.plan.Delay)-1
		if c.plan.Durable {
			ticks := s.monitor.tickRecord(m.Term.Name())
			ticks.plans = append(ticks.plans, c.plan)
		}
	case election.DrainTask:
		c.cancelled = c.cancelled || m.Term == c.term
		if c.running && sends[election.CancelTask](s) {
			s.violate(RunDrains, "cancels a run that may drain")
		}
	case election.CancelTask:
		if c.running && m.Term == c.term && !c.halted {
			c.halted = true
			c.stopped = m.Reason.Voluntary() && (c.plan.RunTimeout == 0 || s.now.Sub(c.want.Last) < c.plan.RunTimeout)
		}
		c.cancelled = c.cancelled || m.Term == c.term
		if (c.running || m.Term != c.term) && !sends[election.CancelTask](s) {
			s.violate(HandoverInOrder, "does not pass on the cancellation of %s", describeTerm(m.Term))
		}
	case election.TaskExited:
		want := observe.RunEnded{Name: m.Term.Name(), Token: m.Term.Token(), Took: s.now.Sub(c.want.Last), Err: m.Err}
		want.Stopped = m.Err != nil && c.stopped && !m.Stalled && c.plan.Attempts > 1 && m.Term.Valid()
		want.Repeats = want.Stopped
		s.wantEvent(want)
	}
	c.checkNotes(s)
	c.followEvents(s)
	if sends[election.TaskExited](s) {
		if c.running || !c.cancelled {
			s.violate(HandoverInOrder, "reports the end of its task before the cancellation, or during a run")
		}
		c.term, c.note, c.failures = nil, nil, 0
	}
	if most := max(maxScheduleSleep, s.monitor.cluster.Params.RenewInterval); len(s.timers) > 0 && slices.Max(s.timers) > most {
		s.violate(KeepsRhythm, "sets timers of %v, want at most %v", s.timers, most)
	}
	v := *c.view.Load()
	c.followStall(s, v)
	wantShown(s, "idle", v.State == schedule.Idle, c.term == nil)
	if c.cancelled || c.running {
		wantShown(s, "Next", v.Next, 0)
	}
	wantLastErr(s, v.LastErr, c.lastErr)
	v.State, v.Next, v.LastErr = 0, 0, nil
	wantShown(s, "runs", v, c.want)
}

// followStall allows one failure for a run that has stalled, when its term is over.
func (c *scheduleContract) followStall(s *step, v schedule.Snapshot) {
	if _, cancelled := s.received.(election.CancelTask); cancelled && c.running && term.HasStalled(c.term) {
		c.stalled = true
	}
	if c.running && c.stalled && !c.counted && v.Failed > c.want.Failed && s.now >= term.ExpiresAt(c.term) {
		c.counted, c.lastErr = true, v.LastErr
		c.want.Failed++
	}
}

// checkNotes checks that a durable schedule runs only when the store has confirmed its note, and that it retries with a back-off.
func (c *scheduleContract) checkNotes(s *step) {
	a, answered := s.received.(*backend.NoteAnswer)
	answered = answered && c.note != nil && a.ID == c.note.ID
	confirmed := answered && a.Err == nil && a.Held && (c.note.Note.Version == 0 || a.Note == c.note.Note)
	if c.plan.Durable && emits[observe.RunStarted](s) && !emits[observe.RunRequested](s) && !confirmed {
		s.violate(TickRunsOnce, "starts a run whose note the store has not confirmed")
	}
	switch {
	case confirmed:
		c.note, c.failures = nil, 0
	case answered:
		if pause := s.monitor.doubled(c.failures); !c.cancelled {
			s.wantTimer(pauseAfterFailure, "the next call for the note", pause, pause)
		}
		c.note, c.failures = nil, c.failures+1
	}
	for _, m := range s.sent {
		r, ok := m.msg.(*backend.NoteRequest)
		_, acquires := m.msg.(lock.Acquire)
		_, isPermit := m.to.(*slots.Ticket)
		switch {
		case acquires && !isPermit:
			c.locksNote = true
		case !ok || c.term == nil:
		case r.Lease.Name != c.term.Name():
			c.locksNote = false
		case !c.locksNote || r.Note.Version > 0:
			c.note = r
		}
	}
}

func (c *scheduleContract) followEvents(s *step) {
	skipped := 0
	for _, event := range s.events {
		switch e := event.(type) {
		case observe.TicksSkipped:
			skipped = e.Ticks
		case observe.RunStarted:
			c.running, c.want.Last = true, s.now
			c.halted, c.stopped = false, false
			c.stalled, c.counted = false, false
			c.want.Runs++
			c.want.Skipped += skipped
			c.checkRun(s, skipped)
		case observe.RunEnded:
			c.running, c.want.Took = false, e.Took
			if e.Err != nil && !e.Stopped {
				c.lastErr = e.Err
			}
			if e.Err != nil && !e.Stopped && !c.counted {
				c.want.Failed++
			}
		case observe.NoteFailed:
			c.lastErr = e.Err
		}
	}
}

func (c *scheduleContract) checkRun(s *step, skipped int) {
	switch {
	case c.cancelled:
		s.violate(HandoverInOrder, "starts a run after the cancellation")
	case c.plan.Durable && s.now < c.next:
		s.violate(KeepsRhythm, "starts a run %v before the end of its initial delay", c.next.Sub(s.now))
	case !c.plan.Durable && c.followsWallClock():
		due := 0
		for tick, ok := c.plan.Next(c.covered); ok && tick <= c.wallClock; tick, ok = c.plan.Next(tick) {
			due, c.covered = due+1, tick
		}
		if due != skipped+1 {
			s.violate(KeepsRhythm, "starts a run for %d ticks at %s, but %d are due in this term", skipped+1, clockTime(int64(c.wallClock)), due)
		}
	}
}
