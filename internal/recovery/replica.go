// Package recovery has the rule by which groups and sets keep work away from a replica that has
// stalled, and bring it back (R73). [Replica] decides when the replica may take work. The messages
// let a group or a set apply that to its schedules.
//
// A replica rests only in the group or set in which it has stalled. A single task or schedule can
// return to it when the next leader fails or stops. A partition may start once more on the member where
// it has just stalled; the move cancels that run a few seconds later.
package recovery

import (
	"time"

	"github.com/simba-go/simba/actor"
)

const (
	// Durations, as multiples of the time that the last stall has cost.
	firstRest  = 8
	firstTrial = 8  // at most, so that a passing stall does not upset the balance until a rare tick
	proofTime  = 2  // without a stall, before the replica's work counts as healthy
	memory     = 64 // of good health, after which a stall is no repetition

	maxDoublings = 5
	longestRest  = 24 * time.Hour
	// longestTrial includes the next run of a nightly job. A rarer or paused job must not keep the
	// replica from its share.
	longestTrial = 25 * time.Hour
)

// Phase says how much work a replica takes from healthy ones.
type Phase uint8

// The phases.
const (
	Healthy  Phase = iota // its share
	Resting               // none
	OnTrial               // one piece
	Unproven              // its share, but no retries: its first trial has passed without a run
)

// Replica has the stalls of one process in one group or set. The zero value is healthy.
type Replica struct {
	phase      Phase
	cost       time.Duration // of the last stall; zero before the first
	doublings  int           // of the rest
	worked     bool          // work has succeeded since the last stall
	stalledAt  actor.Instant
	restUntil  actor.Instant
	phaseSince actor.Instant
}

// Phase returns the phase after the last call of Stalled or Advance.
func (r *Replica) Phase() Phase { return r.phase }

// Stalled begins or extends a rest. cost is the time for which the work has stood still. Stalls
// during a rest are no repetitions, because one fault often stalls all work of a replica.
func (r *Replica) Stalled(now actor.Instant, cost time.Duration) {
	switch {
	case r.cost == 0:
		r.restUntil = now
	case r.phase == Healthy && now.Sub(r.phaseSince) > memory*r.cost:
		r.doublings = 0
	case r.phase != Resting && now >= r.restUntil:
		r.doublings = min(r.doublings+1, maxDoublings)
	}
	r.cost = min(cost, longestRest)
	rest := min(firstRest*r.cost<<r.doublings, longestRest)
	r.restUntil = max(r.restUntil, now.Add(rest))
	r.stalledAt, r.worked = now, false
	r.enter(now, Resting)
}

// Returned says that a scheduled run has returned by itself. A run that began before the last stall
// proves nothing, because the fault may have come after its critical call.
func (r *Replica) Returned(began actor.Instant) {
	r.worked = r.worked || began >= r.stalledAt
}

// Kept says that the replica has run a task since an instant, without a stall of that task.
func (r *Replica) Kept(now, since actor.Instant) {
	r.worked = r.worked || now.Sub(max(since, r.stalledAt)) >= proofTime*r.cost
}

// Situation is what a group or a set knows when it advances the phase.
type Situation struct {
	Hung        bool // one of its functions in this process has outlasted its term
	HealthyPeer bool // a different replica takes work
	NoShare     bool // it is on trial, but there is too little work to give it any
}

// Advance ends a rest or a trial that is over, and returns the phase.
func (r *Replica) Advance(now actor.Instant, s Situation) Phase {
	hasRested := now >= r.restUntil
	isNeeded := !s.HealthyPeer && now.Sub(r.stalledAt) >= proofTime*r.cost
	trial := longestTrial
	if s.NoShare {
		trial = proofTime * r.cost
	}
	switch {
	case r.phase == Healthy, s.Hung:
	case r.worked && (hasRested || isNeeded):
		r.enter(now, Healthy)
	case r.phase != Resting && now.Sub(r.phaseSince) >= trial:
		r.enter(now, Healthy)
	case r.phase == OnTrial && r.doublings == 0 && now.Sub(r.phaseSince) >= firstTrial*r.cost:
		r.enter(now, Unproven)
	case r.phase == Resting && hasRested:
		r.enter(now, OnTrial)
	}
	return r.phase
}

func (r *Replica) enter(now actor.Instant, p Phase) {
	if r.phase != p {
		r.phase, r.phaseSince = p, now
	}
}
