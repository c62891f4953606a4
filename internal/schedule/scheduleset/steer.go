package scheduleset

import (
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/session"
)

// A job that is offered goes to the first process in its queue. This file makes that a process below
// its share. After a change of the members, each process reads the holders of its jobs, and computes
// the same assignment with [group.Assign]. For each job that has to move, all processes but its target go to
// the end of its queue. The leader offers the job when all have had time for that.
//
// No process stays out of a queue, so a wrong assignment costs only moves. It can be wrong while lists
// differ, and while retries move jobs. A job then passes through further processes, as does a new
// entry. The jobs of a process that closes or dies cannot wait for an assignment, so [set.limitCapacity]
// bounds how many of them one process gets.

// steering is the state of the assignment.
type steering struct {
	surveysLeft  int
	usualMembers int  // the most since the set was last even
	isColdStart  bool // all members have started with this process
	hasPlanned   bool
	hasTimer     bool // for movesDue
}

// A move is the part of the assignment for one job. It is zero if the job stays.
type move struct {
	token  uint64        // of the term that has to end
	target string        // the session that should get the job
	ready  actor.Instant // when the target is the first in the queue
}

// Timers.
type (
	requeueDue struct{ names []string }
	movesDue   struct{}
)

// needsAssignment reports whether the order of the queues matters.
func (s *set) needsAssignment() bool {
	return len(s.members) > fewMembers && hasQueues(s.Session.Load())
}

// hasQueues reports whether the store is assumed to pass a released lease to its first waiter. A
// store does not declare that, so extended notes stand for it: each built-in store has both.
func hasQueues(v *session.Snapshot) bool { return v.ExtendedNotes }

// restartSteering is called when the members have changed.
func (s *set) restartSteering() {
	s.steering.usualMembers = max(s.steering.usualMembers, len(s.members))
	if s.needsAssignment() {
		s.steering.surveysLeft = maxSurveys
		return
	}
	s.steering.surveysLeft = 0
	for _, e := range s.entries.running { //deterministic:ignore it sets the same value for all
		e.move = move{}
	}
}

// noteColdStart judges by the token of the oldest seat, which most stores take from their clock.
// At the others, such as etcd, or if the clocks differ, a cold start can take two intervals longer.
func (s *set) noteColdStart(oldestSeat uint64) {
	age := time.Duration(s.Wall()).Microseconds() - int64(oldestSeat)
	s.steering.isColdStart = max(age, -age) < s.duration(longestPause).Microseconds()
}

// isStarting reports whether the process offers its excess without waiting for an assignment. Processes that
// start together have their rounds in the order of the queues, so each passes the excess to the next
// just in time. That is faster than an assignment, which would destroy this order.
func (s *set) isStarting() bool { return s.round <= 1 || s.round == 2 && s.steering.isColdStart }

// expectsNewcomers reports whether members have just left. A deployment soon replaces them, and then
// stops further ones. Unless an assignment has ordered the queues by then, their jobs go to the next to stop.
func (s *set) expectsNewcomers() bool {
	isRecent := s.steering.surveysLeft > maxSurveys-earlyRounds
	return isRecent && s.followsAssignment() && len(s.members) < s.steering.usualMembers
}

// newSurvey returns the survey that this round needs, which may have no jobs.
func (s *set) newSurvey(ctx actor.Context) *survey {
	v := &survey{Config: s.Config, set: ctx.Self()}
	switch {
	case s.round == 0: // the process is the last in all queues, and has not seen those that start with it
	case s.round == 1 && s.steering.isColdStart: // see isStarting
	case s.steering.surveysLeft > 0:
		v.unread = slices.Sorted(maps.Keys(s.entries.running))
	default:
		v.unread = s.jobsToFindMembers()
	}
	return v
}

// steer takes in a survey, unless that was only a sample.
func (s *set) steer(ctx actor.Context, m surveyed) {
	if s.steering.surveysLeft == 0 {
		return
	}
	s.steering.surveysLeft--
	if m.err == nil {
		s.assign(ctx, m.holders)
	}
}

// assign chooses the moves for these holders, and gives way where a job should go to a different process.
func (s *set) assign(ctx actor.Context, holders []backend.Holder) {
	view := group.View{Seats: s.members}
	for _, h := range holders {
		view.Owners = append(view.Owners, group.Owner{Session: h.Session, Token: h.Token})
	}
	// Processes join all queues in the same order. So in its first assignment, a process gives way for all
	// jobs, in case their leaders leave.
	shuffles := !s.steering.hasPlanned
	s.steering.hasPlanned = true
	me, isEven := s.Session.Load().Session, true
	wait := s.duration(longestPause) + s.duration(requeueTime) + s.duration(requeueMargin)
	var giveWay []string
	for i, target := range group.Assign(view) {
		h := holders[i]
		e := s.entries.running[h.Name]
		if e == nil {
			continue
		}
		isEven = isEven && h.Session == target
		isNew := e.planMove(h, target, ctx.Now().Add(wait))
		if (isNew || shuffles) && target != me && h.Session != me {
			giveWay = append(giveWay, h.Name)
		}
	}
	s.requeue(ctx, giveWay)
	if isEven {
		s.steering.surveysLeft, s.steering.usualMembers = 0, len(s.members)
	}
	s.checkMovesLater(ctx)
}

// checkMovesLater looks for planned moves between the rounds, which could keep meeting a job's runs.
func (s *set) checkMovesLater(ctx actor.Context) {
	if s.steering.surveysLeft > 0 && !s.steering.hasTimer {
		s.steering.hasTimer = true
		ctx.After(s.duration(movesPause), movesDue{})
	}
}

func (s *set) checkMoves(ctx actor.Context) {
	s.steering.hasTimer = false
	if !s.isStopping() && s.isLive() {
		s.offerPlanned(ctx)
		s.checkMovesLater(ctx)
	}
}

// planMove records where a job should go, and reports whether that is a new move.
func (e *entry) planMove(h backend.Holder, target string, ready actor.Instant) (isNew bool) {
	switch {
	case !h.Held || h.Session == target:
		e.move = move{}
	case e.move.token != h.Token || e.move.target != target:
		e.move = move{token: h.Token, target: target, ready: ready}
		return true
	}
	return false
}

// hasMove reports whether the assignment moves the job away from this process.
func (e *entry) hasMove() bool {
	t := e.Status.Load().Term
	return t != nil && t.Token() == e.move.token
}

// requeue sends the process to the end of the queues of these jobs, within requeueTime.
func (s *set) requeue(ctx actor.Context, names []string) {
	var slots [requeueSlots][]string
	for _, name := range names {
		i := ctx.Random(requeueSlots)
		slots[i] = append(slots[i], name)
	}
	for i, names := range slots {
		if len(names) > 0 {
			ctx.After(s.duration(requeueTime)/requeueSlots*time.Duration(i), &requeueDue{names})
		}
	}
}

func (s *set) requeueNow(ctx actor.Context, m *requeueDue) {
	if !s.isStopping() {
		ctx.Send(s.Env.Session, session.Requeue{Names: m.names})
	}
}
