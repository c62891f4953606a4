package sim

import (
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/assembly"
	"github.com/simba-go/simba/internal/schedule"
)

// wallEpoch is the reading of wall clocks at the start of a simulation.
const wallEpoch = schedule.Moment(1_780_000_000 * time.Second)

// sharedBySchedules is what the schedules of one process have in common.
type sharedBySchedules struct {
	reporters atomic.Int64
	budget    schedule.Budget
	backlog   schedule.Backlog
}

// schedulePart returns a schedule whose ticks the monitor checks.
func (c *Client) schedulePart(contract *scheduleContract) *assembly.Schedule {
	r, plan := contract.rhythm, contract.plan
	part := &assembly.Schedule{
		Plan: plan, View: &contract.view, Progress: &contract.progress, Label: c.String(),
		Reporters: &c.schedules.reporters, Budget: &c.schedules.budget, Backlog: &c.schedules.backlog,
		LastOutage: c.lastOutage, IsClosing: c.isClosing,
		Wall: func() schedule.Moment {
			r.wallClock = c.wallClock()
			return r.wallClock
		},
	}
	if plan.Limit.Runs > 0 {
		part.Permits = c.permitManager()
	}
	return part
}

func (c *Client) spawnSchedule(name string, behavior actor.Behavior, contract *scheduleContract) actor.Ref {
	contract.ref = c.Spawn("schedule "+name, behavior)
	c.cluster.Monitor.nodeRecord(c.Node).actorRecord(contract.ref).schedule = contract.rhythm
	withContracts(contract.ref, contract)
	return contract.ref
}

// wallClock returns the machine's wall clock. Each is less than 20 seconds off, so two differ by less
// than 40, to check that a leader whose clock is behind does not repeat a tick.
func (c *Client) wallClock() schedule.Moment {
	now := schedule.Moment(c.world.now)
	return wallEpoch + now + (schedule.Moment(c.Now())-now)%schedule.Moment(20*time.Second)
}
