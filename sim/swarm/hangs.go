package swarm

import (
	"time"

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
