package sim

import (
	"fmt"
	"maps"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/schedule/scheduleset"
	"github.com/simba-go/simba/observe"
)

// Set is a set of schedules of a client.
type Set struct {
	client  *Client
	ref     actor.Ref
	ended   bool
	onEnded []func()
}

// ScheduleSet starts an empty set of schedules in the current process.
func (c *Client) ScheduleSet(name string) *Set {
	s := &Set{client: c}
	behavior := scheduleset.New(scheduleset.Config{
		Name: name, Env: c.jobEnv(), Store: &c.cluster.storeAddress, Session: &c.view,
		Wall: c.wallClock, Log: observe.Discard, LockSink: c.sink, LastOutage: c.lastOutage,
	})
	s.ref = c.Spawn("set "+name, withEnd{behavior, s.end})
	c.sets = append(c.sets, s)
	return s
}

// Update gives the set its whole list, by job name. Each code needs a durable plan. Give that the
// option Set, or its job does not return to its leader after an outage. An entry counts as edited if
// its pointer differs from that in the last list.
func (s *Set) Update(entries map[string]*UserCode) {
	list := make(scheduleset.Update)
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if code := entries[name]; code == nil || code.Plan == nil {
			s.client.world.Fail(fmt.Errorf("sim: invalid entry %q of a set: want a code with a durable plan", name))
			return
		}
		list[name] = setVersion{s.client, entries[name]}
	}
	ask(s.ref, list, nil)
}

// Wall reads the wall clock of the set's machine, for [schedule.Plan.EditedAt].
func (s *Set) Wall() schedule.Moment { return s.client.wallClock() }

func (s *Set) stop(onEnded func()) {
	if s.ended {
		onEnded()
		return
	}
	s.onEnded = append(s.onEnded, onEnded)
	ask(s.ref, scheduleset.Stop{}, nil)
}

func (s *Set) end() {
	s.ended = true
	for _, f := range s.onEnded {
		f()
	}
}

type setVersion struct {
	client *Client
	code   *UserCode
}

// Plan implements [scheduleset.Version].
func (v setVersion) Plan() *schedule.Plan { return v.code.Plan }

// Start implements [scheduleset.Version].
func (v setVersion) Start(name string, set actor.Ref) (scheduleset.Job, bool) {
	if v.client.closing {
		return scheduleset.Job{}, false
	}
	e := v.client.elect(name, *v.code, electionOwner{set: set})
	return scheduleset.Job{
		Election: e.ref, Schedule: e.schedule.ref, Plan: v.code.Plan,
		Status: &e.view, View: &e.schedule.view, Progress: &e.schedule.progress,
	}, true
}

// withEnd is a behaviour that calls ended after its last step.
type withEnd struct {
	actor.Behavior
	ended func()
}

// Receive handles one message.
func (b withEnd) Receive(ctx actor.Context, msg actor.Message) {
	b.Behavior.Receive(ctx, msg)
	if msg == (actor.Stopping{}) {
		b.ended()
	}
}
