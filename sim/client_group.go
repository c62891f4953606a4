package sim

import (
	"sync/atomic"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/group"
)

// Group is the membership of a client in a group whose members share partitions. It is also the host of the group's
// actor, which starts and stops an election for each partition. The number of partitions changes only without faults, so
// the host does not wait for [group.Seated] before it starts a task.
type Group struct {
	client    *Client
	config    group.Config
	ref       actor.Ref
	code      func(lease string) UserCode
	elections map[int]*Election
	view      atomic.Pointer[group.Snapshot]
}

// Share makes the client a member of a group. code returns the user's code for a partition, by the name of its lease.
func (c *Client) Share(name string, partitions int, code func(lease string) UserCode) *Group {
	return c.ShareWith(group.Config{Name: name, Partitions: partitions}, code)
}

// ShareWith is like Share, and takes Name, Partitions, Weight, Most and AwaitSize from config.
func (c *Client) ShareWith(config group.Config, code func(lease string) UserCode) *Group {
	g := &Group{client: c, config: config, code: code, elections: make(map[int]*Election)}
	config.Session, config.Store, config.Host = c.Session, &c.cluster.storeAddress, g
	config.Params, config.Sink, config.View = c.cluster.Params, c.sink, &g.view
	g.ref = c.Spawn("group "+config.Name, group.New(config))
	withContracts(g.ref, &groupContract{group: g, before: g.Snapshot(), running: make(map[int]bool)})
	c.Group = g
	return g
}

// Tell handles the messages of the group's actor.
func (g *Group) Tell(msg actor.Message) {
	switch m := msg.(type) {
	case group.Start:
		name := group.PartitionName(g.config.Name, m.Partition)
		e := g.client.Elect(name, g.code(name))
		e.partition = true
		g.elections[m.Partition] = e
	case group.Stop:
		g.elections[m.Partition].Stop(func() { g.ref.Tell(group.Stopped(m)) })
	}
}

// String implements [actor.Ref].
func (g *Group) String() string { return "host of group " + g.config.Name }

// Leave makes the client leave the group, after it has handed over its partitions. Then it calls the functions onLeft.
func (g *Group) Leave(onLeft ...func()) *Reply {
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
