package scheduleset

import (
	"maps"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/recovery"
)

// After a stall, a process rests by the rule of package recovery (R73). It gives up its seat, so the
// others offer it nothing. It still contends for all jobs, because it may be the only one left, but
// its schedules pass each new term on once. For its trial, it has a seat until one job has arrived.
//
// These cases delay or unbalance work, but give no job two leaders:
//
//   - If the last healthy process closes, a resting one first leaves the jobs to others for about six
//     seconds. A request for a run gets ErrNoLeader in that time.
//   - A resting process keeps a new entry with InitialDelay that it lists before the others, because
//     each move restarts that delay.
//   - It also keeps work that it gets while no healthy process is there, as after an outage.
//   - While all processes rest, the set does not spread its entries. After an input has hung on each,
//     that lasts until they restart.

func (s *set) stalled(ctx actor.Context, m recovery.Stalled) {
	s.health.Stalled(ctx.Now(), m.Silence+s.Session.Load().Granted) // the handover may take a lease
	s.applyPhase(ctx)
}

// advanceRecovery ends a rest or a trial that is over.
func (s *set) advanceRecovery(ctx actor.Context) {
	if s.health.Phase() != recovery.Healthy {
		s.health.Advance(ctx.Now(), recovery.Situation{Hung: s.entries.anyHangs(), HealthyPeer: s.peers() > 0})
		s.applyPhase(ctx)
	}
}

// applyPhase tells the schedules which terms to keep.
func (s *set) applyPhase(ctx actor.Context) {
	phase := s.health.Phase()
	if phase == recovery.Healthy {
		s.entries.supervise(ctx, recovery.Supervise{})
	} else {
		s.entries.supervise(ctx, recovery.Supervise{ReportTo: ctx.Self(), Intake: &s.intake})
	}
	s.intake.Set(phase, s.peers())
}

func (s *set) wantsSeat() bool {
	phase := s.health.Phase()
	return phase != recovery.Resting && (phase != recovery.OnTrial || !s.intake.HasTrial())
}

// headcount estimates the processes that rest, which have no seats.
type headcount struct {
	mostSeats   int // in any census
	fewestPeers int // since this process has given up its seat, plus those that have returned

	absent []string // the latest sessions that have left their seats
}

// update takes in a change of the members. A process that returns from its rest is no newcomer.
func (h *headcount) update(before, after []string) {
	missed := len(h.absent)
	h.absent = slices.DeleteFunc(h.absent, func(id string) bool { return slices.Contains(after, id) })
	h.fewestPeers += missed - len(h.absent)
	for _, id := range before {
		if !slices.Contains(after, id) {
			h.absent = append(h.absent, id)
		}
	}
	h.absent = h.absent[max(len(h.absent)-maxSeats, 0):]
}

// countSharers returns the number of processes among which this one divides the jobs. A resting one
// keeps its share. To leave a newcomer enough, it assumes that the missing processes rest too.
func (s *set) countSharers() int {
	h, peers := &s.headcount, s.peers()
	h.mostSeats = max(h.mostSeats, len(s.members))
	if s.wantsSeat() {
		h.fewestPeers = peers
		return len(s.members)
	}
	if peers <= h.fewestPeers {
		h.fewestPeers = peers
		return peers + 1
	}
	return peers + h.mostSeats - h.fewestPeers
}

// peers returns the number of seats that other processes hold.
func (s *set) peers() int {
	if slices.Contains(s.members, s.Session.Load().Session) {
		return len(s.members) - 1
	}
	return len(s.members)
}

// anyHangs reports whether a run has outlasted its term.
func (es *entries) anyHangs() bool {
	for _, e := range es.running { //deterministic:ignore the order does not matter
		if e.Status.Load().Overrunning {
			return true
		}
	}
	return false
}

// supervise sends m to all schedules, and to those that start later, unless they have it already.
func (es *entries) supervise(ctx actor.Context, m recovery.Supervise) {
	if m == es.supervision {
		return
	}
	es.supervision = m
	for _, name := range slices.Sorted(maps.Keys(es.running)) {
		es.running[name].afterStall = false
		ctx.Send(es.running[name].Schedule, m)
	}
}
