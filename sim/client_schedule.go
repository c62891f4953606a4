package sim

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/assembly"
	"github.com/simba-go/simba/internal/schedule"
)

// wallEpoch is the reading of wall clocks at the start of a simulation.
const wallEpoch = schedule.Moment(1_780_000_000 * time.Second)

// schedulePart returns a schedule whose ticks the monitor checks.
func (c *Client) schedulePart(contract *scheduleContract) *assembly.Schedule {
	r, plan := contract.rhythm, contract.plan
	part := &assembly.Schedule{
		Plan: plan, View: &contract.view, Label: c.String(), KeepsRetries: !c.cluster.RealElections,
		LastOutage:    c.outageForSchedules(),
		ExtendedNotes: func() bool { return c.cluster.RealElections && c.Snapshot().ExtendedNotes },
		Wall: func() schedule.Moment {
			r.wallClock = c.wallClock()
			return r.wallClock
		},
		Spawn: func(name string, behavior actor.Behavior) actor.Ref {
			ref := c.Spawn(name, behavior)
			c.cluster.Monitor.nodeRecord(c.Node).actorRecord(ref).schedule = r
			withContracts(ref, contract)
			contract.ref = ref
			return ref
		},
	}
	if plan.Set != "" {
		part.Progress = &contract.progress
	}
	if plan.Limit.Runs > 0 {
		part.Permits = c.permitManager()
	}
	return part
}

// wallClock returns the machine's wall clock. Each is less than 20 seconds off, so two differ by less
// than 40, to check that a leader whose clock is behind does not repeat a tick.
func (c *Client) wallClock() schedule.Moment {
	now := schedule.Moment(c.world.now)
	return wallEpoch + now + (schedule.Moment(c.Now())-now)%schedule.Moment(20*time.Second)
}
