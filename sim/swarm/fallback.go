package swarm

import (
	"time"

	"github.com/simba-go/simba/sim"
)

// The longest times for which a fallback may outlast the faults, once all sessions are live.
const (
	// permitFallbackTime is the lease for which a store may withhold its grants, and a further one
	// for the timeout of a call and the pause after it.
	permitFallbackTime = 2 * lease
	// limiterFallbackTime adds the two leases for which a waiter may book a turn in advance.
	limiterFallbackTime = permitFallbackTime + 2*lease
)

// drawReplicas draws the argument of OrLocal, or 0 if no caller of the simulation uses that option.
func (s *Simulation) drawReplicas() int {
	return []int{0, 1, 2, 3, 3, 8}[s.Choose("replicas of OrLocal", 6)]
}

// endFallbacks begins the time after which the monitor accepts no fallback, and returns its length.
func (s *Simulation) endFallbacks() time.Duration {
	s.checkSessionsOpen()
	d := permitFallbackTime
	if s.limiter != nil {
		d = limiterFallbackTime
	}
	s.Monitor.ExpectNoFallback(d)
	return d
}

// checkFallbacksEnd leaves the check to the monitor, for the callers of all later checks.
func (s *Simulation) checkFallbacksEnd() { s.endFallbacks() }

// interrupt keeps a client from the store for a drawn time, while load runs. When it returns, the
// time for fallbacks is over.
//
// A client forgets a failure when no caller is left, and the random faults rarely end under a load
// that is steady enough to show what it remembers.
func (s *Simulation) interrupt(cl *sim.Client, load func(time.Duration)) {
	s.Monitor.AllowFallbacks()
	var end func()
	switch s.Choose("kind of interruption", 4) {
	case 0:
		s.Net.Cut(cl.Node, s.Store)
		end = func() { s.Net.Heal(cl.Node, s.Store) }
	case 1:
		s.Store.Pause()
		end = s.Store.Resume
	case 2:
		s.Net.Faults.Delay, s.StoreFaults.FailOneIn = sim.Constant(20*time.Millisecond), 2
		end = func() { s.Net.Faults.Delay, s.StoreFaults.FailOneIn = nil, 0 }
	case 3:
		s.Net.Faults.Delay = sim.Uniform(0, lease/3)
		end = func() { s.Net.Faults.Delay = nil }
	}
	load(s.drawDuration("interruption", lease+lease/3))
	end()
	load(s.endFallbacks())
}
