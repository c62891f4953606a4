package scheduleset

import (
	"cmp"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/recovery"
	"github.com/simba-go/simba/internal/schedule"
)

// A process gives away up to 1,000 jobs in each round. A job moves only between its runs; on a
// store without queues, only if there is a gap between them. steer.go decides where it goes.

// offers spaces the offers of a job that keeps coming back, because no other process lists it.
type offers struct {
	pause int // in rounds
	next  int // the first round for another offer
}

func (s *set) forgetOffers() {
	for _, e := range s.entries.running { //deterministic:ignore it sets the same value for all
		e.offers = offers{}
	}
}

// spread offers the other members the jobs that this process leads above its share.
func (s *set) spread(ctx actor.Context) {
	members := s.countSharers()
	if members < 2 {
		return
	}
	s.offerPlanned(ctx)
	var lent, retried, arrived, others, pinned []*entry
	for _, e := range s.entries.running { //deterministic:ignore offerSome sorts them
		switch {
		case !e.counts():
		case e.afterStall && s.health.Phase() == recovery.Resting && e.Plan.Delay == 0:
			// This process has listed it first. Each offer would restart an initial delay.
			lent = append(lent, e)
		case e.isPinned():
			pinned = append(pinned, e)
		case e.cameForRetry():
			retried = append(retried, e)
		case e.Status.Load().Term != e.kept:
			arrived = append(arrived, e)
		default:
			others = append(others, e)
		}
	}
	excess := len(retried) + len(arrived) + len(others) + len(pinned) - s.share(members)
	if excess <= 0 {
		for _, e := range slices.Concat(arrived, pinned) {
			e.kept = e.Status.Load().Term
		}
	}
	s.offerSome(ctx, lent, len(lent))
	if s.awaitsAssignment(ctx, excess) {
		return
	}
	// The jobs that retries have brought here go first, so that the others can stay.
	s.offerSome(ctx, retried, excess)
	excess -= len(retried)
	// Those that have just arrived follow. Their last leaders are now at the end of their queues.
	excess -= s.offerSome(ctx, arrived, excess)
	s.offerSome(ctx, others, excess)
	s.offerSome(ctx, pinned, excess-len(others))
}

// share returns the number of jobs for each of the members, rounded up.
func (s *set) share(members int) int {
	return (len(s.entries.running) + members - 1) / members
}

// offerPlanned offers the jobs whose targets are ready. They may take the process to its share
// rounded down, or a newcomer in a large fleet would get nothing. That is not worth an initial delay.
func (s *set) offerPlanned(ctx actor.Context) {
	if !s.followsAssignment() {
		return
	}
	led := 0
	var ready, delayed []*entry
	for _, e := range s.entries.running { //deterministic:ignore offerSome sorts them
		if !e.counts() {
			continue
		}
		led++
		switch {
		case !e.hasMove() || ctx.Now() < e.move.ready || e.isPinned():
		case e.Plan.Delay > 0:
			delayed = append(delayed, e)
		default:
			ready = append(ready, e)
		}
	}
	offered := s.offerSome(ctx, delayed, led-s.share(len(s.members)))
	offered += s.offerSome(ctx, ready, led-offered-len(s.entries.running)/len(s.members))
	if offered > 0 {
		s.excessSince = 0
	}
}

// followsAssignment is false after a stall, because the assignment leaves nothing to a process without a seat.
func (s *set) followsAssignment() bool { return s.needsAssignment() && s.isMember() }

func (s *set) isMember() bool { return s.seat.isTaken() && s.wantsSeat() }

// awaitsAssignment reports whether an excess should stay for now. An assignment may never settle, or may choose
// jobs that cannot move, so the wait has a limit.
func (s *set) awaitsAssignment(ctx actor.Context, excess int) bool {
	if excess <= 0 || !s.followsAssignment() || s.steering.surveysLeft == 0 || s.isStarting() {
		s.excessSince = 0
		return false
	}
	s.excessSince = cmp.Or(s.excessSince, ctx.Now())
	return ctx.Now().Sub(s.excessSince) < s.duration(movePatience)
}

// limitCapacity makes the schedules pass on the jobs that arrive above about two and a half shares.
// In a fleet that has shrunk, it allows only two, because the missing processes may be restarting.
func (s *set) limitCapacity() {
	if schedule.TimeToReconnect(s.LastOutage, int64(s.Wall()), s.Env.Timeout) > 0 {
		return // the count lacks the members that have yet to reconnect
	}
	limit := 0
	if s.needsAssignment() && s.isMember() {
		jobs := len(s.entries.wanted)
		limit = max(shrunkCapacity*jobs/(2*len(s.members)), usualCapacity*jobs/(2*s.steering.usualMembers)) + 1
	}
	s.entries.capacity.SetLimit(limit)
}

// offerSome offers up to most of the jobs, and returns their number.
func (s *set) offerSome(ctx actor.Context, jobs []*entry, most int) int {
	if most <= 0 {
		return 0
	}
	jobs = slices.DeleteFunc(jobs, func(e *entry) bool { return s.round < e.offers.next || !s.mayMove(e) })
	// An even sample of this order gives away the same part of the frequent and the rare jobs.
	slices.SortFunc(jobs, func(a, b *entry) int {
		return cmp.Or(cmp.Compare(a.Plan.When().String(), b.Plan.When().String()), cmp.Compare(a.name, b.name))
	})
	count := min(most, len(jobs), s.offersLeft)
	s.offersLeft -= count
	for i := range count {
		s.offer(ctx, jobs[i*len(jobs)/count])
	}
	return count
}

// counts reports whether a job is part of this process's share. One that its retries move is not:
// it must not return to the process that it has left, nor displace other jobs wherever it goes.
func (e *entry) counts() bool {
	status := e.Status.Load()
	isOffered := status.Term != nil && status.Term == e.offered
	return !e.ending && !isOffered && status.Status == election.Leader && e.Progress.Load().Settled
}

// isPinned reports whether an operator has moved the job here, and the process has had an excess
// since then. Other jobs must leave instead, because this one would return to where it came from.
func (e *entry) isPinned() bool {
	return e.Progress.Load().MovedByOperator && e.Status.Load().Term != e.kept
}

// cameForRetry reports whether the last tick has needed a retry. During a run, the record says only
// whether any tick has failed.
func (e *entry) cameForRetry() bool {
	p := e.Progress.Load()
	return p.Attempt-p.Handovers > 1 || p.Running && p.Failure != 0 && e.Plan.Attempts > 1
}

// mayMove is true between two runs, and during a run that the next one will follow too closely for that.
func (s *set) mayMove(e *entry) bool {
	view := e.View.Load()
	if view.State == schedule.Running {
		return e.Progress.Load().Next <= s.Wall()+schedule.Moment(s.Env.Timeout)
	}
	return view.Next != 0
}

// offer steps down from a job, and contends again well before its next tick. So no tick is late if
// no other process takes the job. A run that has begun finishes first.
func (s *set) offer(ctx actor.Context, e *entry) {
	e.offers.pause = min(max(2*e.offers.pause, 1), maxOfferPause)
	e.offers.next = s.round + e.offers.pause
	e.offered = e.Status.Load().Term
	var cooldown time.Duration
	if next := e.View.Load().Next; next != 0 && ctx.Now().Before(next) {
		cooldown = min(next.Sub(ctx.Now())/2, s.Env.Timeout)
	}
	request(ctx, e.Election, election.StepDown{Cooldown: cooldown, Finish: true})
}
