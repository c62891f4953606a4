package swarm

import (
	"math"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/ratelimit"
	"github.com/simba-go/simba/sim"
)

// limiter is the state of a simulation in which all clients use one key of a limiter.
type limiter struct {
	key    ratelimit.Key
	step   time.Duration
	burst  int
	paidAt actor.Instant // in true time, for the calls that have passed
}

// lateness is by how much a call may miss its turn: the longest grace of a limiter, and the drift of
// two clocks during the longest wait for a booked turn.
const lateness = lease/3 + lease/10

func (s *Simulation) drawLimiter() {
	l := &limiter{step: time.Second/2 + s.upTo("step of the rate", 2*time.Second), burst: 1 + int(s.Choose("burst", 3))}
	rate, err := ratelimit.NewRate(1, l.step, l.burst)
	if err != nil {
		panic(err)
	}
	l.key, s.limiter = ratelimit.Key{Lease: job.RateName("mail", "sender"), Rate: rate}, l
}

// useLimiter makes some clients ask for a few calls.
func (s *Simulation) useLimiter() {
	if s.limiter == nil {
		return
	}
	for _, cl := range s.Clients {
		if cl.Elections == nil || cl.Closing() || cl.Snapshot() == nil {
			continue
		}
		for range s.Choose("calls of the limiter", 4) {
			s.limit(cl, s.OneIn("waits for its turn", 4), s.upTo("longest wait", 3*lease))
		}
	}
}

// limit makes a call, and checks the rate if it passes.
func (s *Simulation) limit(cl *sim.Client, waits bool, within time.Duration) (hasPassed func() bool) {
	l, passed := s.limiter, false
	cl.Limit(&ratelimit.Take{Key: l.key, Waits: waits, Within: within}).Then(func(answer actor.Message) {
		if _, passed = answer.(ratelimit.Passed); !passed {
			return
		}
		now := actor.Instant(s.Now())
		l.paidAt = max(l.paidAt, now).Add(l.step)
		if debt := l.paidAt.Sub(now); debt > time.Duration(l.burst)*l.step+lateness {
			s.Violate(sim.RateHolds, "%s passes a call that raises the debt to %v, with a burst of %d and one call in %v", cl, debt, l.burst, l.step)
		}
	})
	return func() bool { return passed }
}

// checkWaitersGetTurns lets a caller of each client wait, behind the waiters that are left.
func (s *Simulation) checkWaitersGetTurns() {
	var waiters []func() bool
	for _, cl := range s.Clients {
		waiters = append(waiters, s.limit(cl, true, math.MaxInt64))
	}
	calls := time.Duration(len(s.Clients) * (3*actionCount + 1))
	for i, hasPassed := range waiters {
		if !s.within(4*lease+calls*s.limiter.step, hasPassed, sim.TurnsCome, "a waiter of %s gets no turn without faults", s.Clients[i]) {
			return
		}
	}
}
