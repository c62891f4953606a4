package swarm

import (
	"errors"
	"slices"

	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

const (
	groupName     = "group"
	maxMembers    = 20
	maxPartitions = 256
	maxShareTime  = 4 * lease // for invariants 27 and 37
)

// drawGroup makes this a simulation in which the clients share the partitions of a group.
func (s *Simulation) drawGroup() {
	s.partitions = 1 + int(s.Choose("partitions", 24))
	if s.OneIn("many partitions", 8) {
		s.partitions = 1 + int(s.Choose("partitions", maxPartitions))
	}
	s.names = []string{groupName + ":join", groupName + ":member:0", groupName + ":member:1"}
	for p := range s.partitions {
		s.names = append(s.names, group.PartitionName(groupName, p))
	}
}

// share makes a client a member of the group.
func (s *Simulation) share(cl *sim.Client) {
	if s.fleet != nil {
		s.joinFleet(cl)
		return
	}
	policy := election.Policy(s.Choose("after return", 3))
	cl.Share(groupName, s.partitions, func(lease string) sim.UserCode {
		return sim.UserCode{AfterReturn: policy, Task: func(*term.Term) sim.TaskRun { return s.drawTaskRun(cl, lease) }}
	})
}

// leave makes a client leave the group, and join it again after that.
func (s *Simulation) leave(cl *sim.Client) {
	old := cl.Group
	if old == nil || cl.Closing() {
		return
	}
	s.mustReturn("Leave", cl, old.Leave(func() {
		if cl.Group == old && !cl.Closing() {
			s.share(cl)
		}
	}))
}

// restartEndlessTasks restarts the clients with a task that never returns, for which Leave waits.
func (s *Simulation) restartEndlessTasks() {
	for _, cl := range s.Clients {
		if cl.HasEndlessTask() {
			s.redeploy(cl)
		}
	}
}

func groupsOf(clients []*sim.Client) (groups []*sim.Group) {
	for _, cl := range clients {
		groups = append(groups, cl.Group)
	}
	return groups
}

// checkShares checks that soon each partition has an owner, and that all clients have an equal share.
func (s *Simulation) checkShares() { s.checkSharesOf(s.Clients) }

func (s *Simulation) checkSharesOf(members []*sim.Client) bool {
	groups := groupsOf(members)
	if !s.RunUntil(maxShareTime, func() bool { _, free := sim.Shares(groups); return free == 0 }) && s.Err() == nil {
		shares, free := sim.Shares(groups)
		s.Violate(sim.PartitionsOwned, "%d of %d partitions have no owner after %v; the members own %v", free, s.partitions, maxShareTime, shares)
	}
	s.awaitRests(groups)
	even := func() bool {
		for _, g := range groups {
			if v := g.Snapshot(); v.State != group.Joined || v.Members != len(groups) {
				return false
			}
		}
		shares, free := sim.Shares(groups)
		return free == 0 && shares[0]-shares[len(shares)-1] <= 1
	}
	if !s.RunUntil(maxShareTime, even) && s.Err() == nil {
		shares, _ := sim.Shares(groups)
		s.Violate(sim.EvenShares, "the members own %v partitions after %v", shares, maxShareTime)
	}
	return s.Err() == nil
}

// checkFewMoves lets members leave and join, several at once, and checks how many partitions move.
func (s *Simulation) checkFewMoves() {
	s.RunFor(maxMessageDelay)
	for _, name := range s.names {
		if len(s.Model.Waiting(name)) > 0 {
			return // a duplicated request has left a session in the queue, see checkNoPlaceLeft
		}
	}
	members := s.Clients
	for range 2 {
		var staying, next, leaving, joining []*sim.Client
		for _, cl := range s.Clients {
			switch isMember, changes := slices.Contains(members, cl), s.yes("member changes"); {
			case isMember && changes:
				leaving = append(leaving, cl)
			case isMember:
				staying = append(staying, cl)
			case changes:
				joining = append(joining, cl)
			}
		}
		if next = slices.Concat(staying, joining); len(next) == 0 {
			continue
		}
		shares, _ := sim.Shares(groupsOf(staying))
		least, before := sim.LeastMoves(s.partitions, len(next), shares), s.Monitor.Moves
		for _, cl := range leaving {
			s.mustReturn("Leave", cl, cl.Group.Leave())
		}
		for _, cl := range joining {
			s.share(cl)
		}
		if !s.checkSharesOf(next) {
			return
		}
		s.RunFor(lease) // nothing else moves
		if moves := s.Monitor.Moves - before; 10*moves > 12*least {
			s.Violate(sim.FewMoves, "%d partitions moved for %d members that left and %d that joined %d others, but %d moves were enough",
				moves, len(leaving), len(joining), len(staying), least)
		}
		if s.checkCallsReturn(); s.Err() != nil {
			return
		}
		members = next
	}
}

// checkNewSize changes the number of partitions, with two new members that wait until the old ones have left. Then it checks their
// weights and limits.
func (s *Simulation) checkNewSize() {
	if !s.yes("new size") {
		return
	}
	old, first, second := groupsOf(s.Clients), s.NewClient("first new member", 0, 1), s.NewClient("second new member", 0, 1)
	code := func(string) sim.UserCode { return sim.UserCode{Task: sim.RunUntilCancelled} }
	config := group.Config{Name: groupName, Partitions: 12}
	if s.partitions == config.Partitions {
		config.Partitions *= 2
	}
	plain := first.ShareWith(config, code)
	isRefused := func() bool {
		_, ok := errors.AsType[*group.SizeError](plain.Snapshot().Refusal)
		return ok && plain.Snapshot().State == group.Joining
	}
	if !s.within(maxShareTime, isRefused, sim.OrderlyMember, "%s wants another number of partitions, and is not refused", first) {
		return
	}
	config.AwaitSize = true
	config.Weight, config.Most = 1+int(s.Choose("weight", 3)), int(s.Choose("most partitions", 4))*3
	special := second.ShareWith(config, code)
	for _, g := range old {
		g.Leave()
	}
	s.RunUntil(maxShareTime, func() bool { return plain.Snapshot().State == group.Joined || special.Snapshot().State == group.Joined })
	if shares, _ := sim.Shares(old); shares[0] > 0 {
		s.Violate(sim.OrderlyMember, "the number of partitions has changed while the old members still own %v", shares)
	}
	want := config.Partitions * config.Weight / (config.Weight + 1)
	if config.Most > 0 {
		want = min(want, config.Most)
	}
	if s.RunFor(maxShareTime); special.Owned() != want || plain.Owned() != config.Partitions-want {
		s.Violate(sim.EvenShares, "a member with weight %d and limit %d owns %d of %d partitions, and the other one %d; want %d and the rest",
			config.Weight, config.Most, special.Owned(), config.Partitions, plain.Owned(), want)
	}
}
