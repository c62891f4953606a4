package sim

import (
	"sync/atomic"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/term"
)

// Group is the membership of a client in a group whose members share partitions.
type Group struct {
	client    *Client
	config    group.Config
	ref       actor.Ref
	code      func(lease string) UserCode
	elections map[int]*Election
	seatedIn  map[string]bool             // the sessions in which the member has had a seat
	survived  map[string]*atomic.Uint64   // by partition; see [crashloop.Config]
	since     actor.Instant               // when ShareWith was called
	memories  map[string]*schedule.Memory // by partition
	departure departure
	view      atomic.Pointer[group.Snapshot]
}

// Share makes the client a member of a group. code returns the user's code for a partition, by the name of its lease.
func (c *Client) Share(name string, partitions int, code func(lease string) UserCode) *Group {
	return c.ShareWith(group.Config{Name: name, Partitions: partitions}, code)
}

// ShareWith is like Share, and takes Name, Partitions, Weight, Most, AwaitSize and MoveFailing from config.
func (c *Client) ShareWith(config group.Config, code func(lease string) UserCode) *Group {
	g := &Group{client: c, config: config, code: code, elections: make(map[int]*Election), seatedIn: make(map[string]bool)}
	g.survived = make(map[string]*atomic.Uint64)
	g.since, g.memories = c.Now(), make(map[string]*schedule.Memory)
	if c.spreader == nil {
		c.spreader = c.Spawn("spreader", group.NewSpreader())
	}
	config.Session, config.Store, config.Elect, config.Spreader = c.Session, &c.cluster.storeAddress, g.elect, c.spreader
	config.Params, config.Sink, config.View = c.cluster.Params, c.sink, &g.view
	g.ref = c.Spawn("group "+config.Name, group.New(config))
	withContracts(g.ref, &groupContract{group: g, before: g.Snapshot(), running: make(map[int]bool), moving: make(map[int]bool)})
	c.Group = g
	return g
}

// elect implements [group.ElectFunc].
func (g *Group) elect(partition int, gate *group.Gate) actor.Ref {
	name := group.PartitionName(g.config.Name, partition)
	code := g.code(name)
	if task := code.Task; task != nil {
		code.Task = func(t *term.Term) TaskRun {
			if !g.seatedIn[t.Session()] {
				g.client.cluster.Monitor.violateOn(g.client.Node, OrderlyMember, "starts a task under %s without a seat in its session", describeTerm(t))
			}
			return task(t)
		}
	}
	g.elections[partition] = g.client.elect(name, code, electionOwner{group: g.config.Name, gate: gate, member: g})
	return g.elections[partition].ref
}

// memory returns what the schedules of a partition share.
func (g *Group) memory(name string) *schedule.Memory {
	if g.memories[name] == nil {
		g.memories[name] = &schedule.Memory{Since: g.since}
	}
	return g.memories[name]
}

// Tell sends a message to the member's actor.
func (g *Group) Tell(msg actor.Message) { g.ref.Tell(msg) }

// String implements [actor.Ref].
func (g *Group) String() string { return "group " + g.config.Name }

// Working returns the term under which the member runs a task of the partition that does not return
// by itself, or nil.
func (g *Group) Working(partition int) *term.Term {
	if e := g.elections[partition]; e != nil && e.Leads() && e.RunsUntilCancelled() && !e.host.cancelled {
		return e.Term()
	}
	return nil
}

// Leave makes the client leave the group, after it has handed over its partitions. Then it calls the functions onLeft.
func (g *Group) Leave(onLeft ...func()) *Reply {
	g.departure.begin()
	return ask(g.ref, group.Leave{}, func(actor.Message) {
		for _, f := range onLeft {
			f()
		}
	})
}

// Snapshot returns the latest snapshot of the member.
func (g *Group) Snapshot() *group.Snapshot { return g.view.Load() }

// Owned returns the number of partitions that the client owns.
func (g *Group) Owned() (owned int) {
	for p := range g.config.Partitions {
		if e := g.elections[p]; e != nil && e.Leads() {
			owned++
		}
	}
	return owned
}
