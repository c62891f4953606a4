package sim

import (
	"slices"

	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/session"
)

// groupContract checks what a member of a group tells its host and its session.
type groupContract struct {
	group   *Group
	before  *group.Snapshot // after the last step
	seated  bool
	running map[int]bool // the partitions that the host runs; false after Stop
	moving  map[int]bool // those whose last Stop had patience
	watches int
}

func (c *groupContract) check(s *step) {
	v := c.group.Snapshot()
	if m, ok := s.received.(group.Stopped); ok {
		delete(c.running, m.Partition)
		delete(c.moving, m.Partition)
	}
	for _, sent := range s.sent {
		switch m := sent.msg.(type) {
		case group.Seated:
			c.seated = m.Session != ""
			c.group.seatedIn[m.Session] = true
		case group.Start:
			if _, runs := c.running[m.Partition]; runs || v.State != group.Joined || !slices.Contains(v.Partitions, m.Partition) {
				s.violate(OrderlyMember, "starts partition %d twice, or without a right to it: it is %v, and should own %v", m.Partition, v.State, v.Partitions)
			}
			c.running[m.Partition] = true
		case group.Stop:
			mayStop := c.running[m.Partition] || c.moving[m.Partition] && m.Patience == 0
			if c.moving[m.Partition] = m.Patience > 0; !mayStop || slices.Contains(v.Partitions, m.Partition) {
				s.violate(OrderlyMember, "stops partition %d, which does not run, or which it should own", m.Partition)
			}
			c.running[m.Partition] = false
		case session.Watch:
			c.watches++
		case session.Unwatch:
			c.watches--
		}
	}
	c.checkState(s, v)
	c.before = v
}

func (c *groupContract) checkState(s *step, v *group.Snapshot) {
	s.wantAction(OrderlyMember, c.seated, v.State == group.Joined, "let its host", "start tasks")
	_, asked := s.received.(group.Leave)
	switch most := c.group.config.Most; {
	case most > 0 && len(v.Partitions) > most:
		s.violate(OrderlyMember, "wants %d partitions, but may own only %d", len(v.Partitions), most)
	case v.State == group.Left && (len(c.running) > 0 || c.watches != 0):
		s.violate(OrderlyMember, "has left with %d partitions and %d watches", len(c.running), c.watches)
	case asked && c.before.State == group.Joined && c.before.Members > 1 && sends[group.Stop](s):
		s.violate(OrderlyMember, "hands over its partitions before the other members can contend for them")
	case v.Members != c.before.Members && c.watches < v.Members:
		s.violate(NoNeedlessWait, "watches %d names, want the join name and the seats of %d other members", c.watches, v.Members-1)
	case v.State == group.Joined:
		wantLastErr(s, v.LastErr, nil)
	}
}
