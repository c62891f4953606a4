package scheduleset

import (
	"cmp"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
)

const (
	// maxOffers is the number of jobs that a process offers in one round.
	maxOffers = 1000
	// maxOfferPause is the largest number of rounds between two offers of one job.
	maxOfferPause = 256
)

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
	if len(s.members) < 2 {
		return
	}
	var led []*entry
	for _, e := range s.entries.running { //deterministic:ignore they are sorted below
		if e.counts() {
			led = append(led, e)
		}
	}
	share := (len(s.entries.running) + len(s.members) - 1) / len(s.members)
	excess := len(led) - share
	if excess <= 0 {
		return
	}
	movable := slices.DeleteFunc(led, func(e *entry) bool { return s.round < e.offers.next || !s.mayMove(e) })
	for _, e := range choose(movable, min(excess, len(movable), maxOffers)) {
		s.offer(ctx, e)
	}
}

// counts reports whether a job is part of this process's share.
func (e *entry) counts() bool { return !e.ending && e.Status.Load().Status == election.Leader }

// mayMove is false during a run, and for a job that waits for a retry.
func (s *set) mayMove(e *entry) bool {
	return e.View.Load().Next != 0 && e.Progress.Load().RetryAt == 0
}

// choose returns count of the jobs.
func choose(jobs []*entry, count int) (chosen []*entry) {
	// An even sample of this order gives away the same part of the frequent and the rare jobs.
	slices.SortFunc(jobs, func(a, b *entry) int {
		return cmp.Or(cmp.Compare(a.Plan.When().String(), b.Plan.When().String()), cmp.Compare(a.name, b.name))
	})
	for i := range count {
		chosen = append(chosen, jobs[i*len(jobs)/count])
	}
	return chosen
}

// offer steps down from a job, and contends again well before its next tick. So no tick is late if
// no other process takes the job. A run that has begun finishes first.
func (s *set) offer(ctx actor.Context, e *entry) {
	e.offers.pause = min(max(2*e.offers.pause, 1), maxOfferPause)
	e.offers.next = s.round + e.offers.pause
	var cooldown time.Duration
	if next := e.View.Load().Next; next != 0 && ctx.Now().Before(next) {
		cooldown = min(next.Sub(ctx.Now())/2, s.Env.Timeout)
	}
	request(ctx, e.Election, election.StepDown{Cooldown: cooldown, Finish: true})
}
