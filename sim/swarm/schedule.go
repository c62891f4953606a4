package swarm

import (
	"time"

	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/sim"
)

// maxRunDelay is the longest time from the start of a term to the first run of a schedule
// after the end of all faults. It is the sum of
//   - an initial delay,
//   - the minute between two ticks of a cron line,
//   - 40 seconds by which the wall clock may be behind that of the previous leader,
//   - half a minute between two reads of the wall clock,
//   - and the calls to the store.
const maxRunDelay = 3 * time.Minute

// checkSchedulesRun checks that each leader with a schedule starts a run.
func (s *Simulation) checkSchedulesRun() {
	for _, name := range s.names {
		leader := s.Leader(name)
		if leader == nil || !leader.Elections[name].Scheduled() {
			continue
		}
		e := leader.Elections[name]
		t := e.Term()
		// After a restore, the monitor has forgotten a run that began before it. If that run does not end, no other one can follow.
		s.within(maxRunDelay, func() bool { return s.Monitor.HasRun(name, t.Token()) || e.RunsUntilCancelled() || e.Term() != t }, sim.ScheduleRuns,
			"%v leads %q, but its schedule has not started a run within %v", leader, name, maxRunDelay)
	}
}

// drawPlan draws a schedule.
func (s *Simulation) drawPlan(name string) *schedule.Plan {
	const least = 100 * time.Millisecond
	var when schedule.When
	interval, kind := least+s.upTo("interval", 2*time.Second), s.Choose("when", 3)
	switch kind {
	case 0:
		when = schedule.Every(interval)
	case 1:
		when = schedule.Rate(interval)
	case 2:
		when = schedule.Cron("* * * * *", "UTC")
	}
	plan, err := schedule.NewPlan(name, when, schedule.Options{
		Delay: s.upTo("initial delay", time.Second), Jitter: s.upTo("jitter", least-1), Durable: kind != 0 && (s.durable[name] || s.yes("durable")),
	})
	if err != nil {
		panic(err)
	}
	s.durable[name] = s.durable[name] || plan.Durable
	return plan
}
