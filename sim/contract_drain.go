package sim

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// drain returns how long a run may go on before a handover cancels it.
func (c *UserCode) drain() time.Duration {
	if c.Plan == nil {
		return 0
	}
	return c.Plan.Drain
}

// checkDrain checks that an election neither cancels its task nor limits its term while the task may
// drain, and does both when that time is over. It reports whether the drain continues.
func (c *electionContract) checkDrain(s *step, v *election.Snapshot) bool {
	if m, ok := s.received.(election.Stall); ok && m.Term == c.before.Term {
		s.wantAction(RunDrains, sends[election.DrainTask](s), false, "drain", "a task that has stalled")
		s.wantAction(RunDrains, sends[election.CancelTask](s), c.working != nil, "cancel", "a task that has stalled")
		c.drainUntil, c.finishing = 0, false
		return false
	}
	leaves := c.taskRuns && c.before.Status == election.Leader && v.Status != election.Leader
	_, lost := s.received.(session.TermLost)
	lost = lost && v.Term == nil
	limit := c.election.host.code.drain()
	isRequest, finish := handoverRequest(s.received)
	if leaves && !lost && (limit > 0 || finish) {
		s.monitor.nodeRecord(s.actor.node).findTerm(c.working).draining = true
		s.wantAction(RunDrains, sends[election.DrainTask](s), true, "drain", "its task")
		c.finishing = true
	}
	if c.finishing && !finish && (leaves || isRequest) { // the limit begins
		c.finishing = false
		if limit > 0 {
			c.drainUntil = s.now.Add(limit)
			s.wantTimer(RunDrains, "the end of the drain", limit, limit)
		}
	}
	if c.drainUntil == 0 && !c.finishing {
		return false
	}
	cancels, limits := sends[election.CancelTask](s), emits[observe.HandoverStarted](s)
	switch {
	case !c.taskRuns:
	case lost:
		s.wantAction(RunDrains, cancels, true, "cancel", "the task of a lost term")
	case !cancels && !limits:
		if !c.finishing && !s.actor.hasTimer(limit) {
			s.violate(RunDrains, "has no timer for the end of the drain")
		}
		return true
	case c.finishing:
		s.violate(RunDrains, "begins the handover during a run that may finish")
	case s.now < c.drainUntil:
		s.violate(RunDrains, "begins the handover %v before the end of the drain", c.drainUntil.Sub(s.now))
	}
	c.drainUntil, c.finishing = 0, false
	return false
}

// endPatience checks that a second request or a stall leaves the task of a partition that moves no
// more than the usual time, and lets the monitor expect that end.
func (c *electionContract) endPatience(s *step) {
	isRequest, _ := handoverRequest(s.received)
	stall, _ := s.received.(election.Stall)
	t := c.before.Term
	if t == nil || !isRequest && stall.Term != t {
		return
	}
	node := s.monitor.nodeRecord(s.actor.node)
	record := node.findTerm(t)
	if c.before.Status != election.SteppingDown || !record.handoverStarted {
		return
	}
	end, left := term.Cap(t)
	// A shorter grant during the handover moves the deadline in front of the cap. That is no extension.
	isMovedBack := node.deadlinesMovedBack > record.movedBackBefore
	if left > t.Remaining() && !isMovedBack {
		s.violate(HandoverInOrder, "lets renewals extend a term for %v after a second request to end it", left)
	}
	record.handoverDeadline = min(record.handoverDeadline, end)
}

// handoverRequest reports whether msg asks for a handover, and whether it lets the run finish first.
func handoverRequest(msg actor.Message) (isRequest, finish bool) {
	switch m := msg.(type) {
	case election.Stop:
		return true, m.Finish
	case election.StepDown:
		return true, m.Finish
	}
	return false, false
}
