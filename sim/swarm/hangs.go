package swarm

import (
	"slices"
	"time"

	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/sim"
)

// shortestWatchdog leaves a healthy task time for the lag of its actors.
const shortestWatchdog = time.Second

// drawWatchdog may give a run a watchdog, and let it hang. It then returns when it is cancelled, or
// ignores that for up to two leases, which may meet a drain, a Close, or the work of its successor.
func (s *Simulation) drawWatchdog(run sim.TaskRun) sim.TaskRun {
	if !s.faults.hangs || s.recovering {
		return run
	}
	run.Watchdog = shortestWatchdog + s.upTo("watchdog", time.Second)
	if !s.OneIn("task hangs", 4) {
		return run
	}
	run.HangsAfter = 1 + s.upTo("time until the hang", run.Duration)
	if run.Duration > 0 {
		run.Duration = run.HangsAfter + run.Watchdog + s.upTo("length of the hang", 2*lease)
	}
	run.IgnoresCancel = run.IgnoresCancel || s.yes("hang ignores its context")
	return run
}

// timeToRecover returns how long the rest and the trial after a stall may still last (R73). A rest
// doubles only after the last one has passed.
func (s *Simulation) timeToRecover() time.Duration {
	if s.Monitor.Stalls == 0 {
		return 0
	}
	const cost = shortestWatchdog + time.Second + lease
	return max(8*cost, 3*time.Duration(s.Now())) + 2*cost + lease
}

// awaitRests waits until the members that have stalled take their shares again.
func (s *Simulation) awaitRests(groups []*sim.Group) {
	if limit := s.timeToRecover(); limit > 0 {
		rests := func(g *sim.Group) bool { return g.Snapshot().Health != group.Healthy }
		s.RunUntil(limit, func() bool { return !slices.ContainsFunc(groups, rests) })
	}
}
