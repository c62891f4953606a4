package group

import (
	"slices"

	"github.com/simba-go/simba/actor"
)

// NewSpreader returns the behaviour of the actor that all members in one client share; see
// [Config.Spreader].
//
// A small group has members without a partition, and does not care which. The spreader adds up the
// partitions of all small groups, and lets a member without one claim a partition of a process that
// has at least two more than this one (R63). Each such move evens out the load, so the moves end.
func NewSpreader() actor.Behavior {
	return &spreader{shares: make(map[actor.Ref]map[string]int), load: make(map[string]int)}
}

type spreader struct {
	shares map[actor.Ref]map[string]int // of each small group, by session
	load   map[string]int               // their sums
}

type (
	// shareReport replaces what the spreader knows about the group of a member.
	shareReport struct {
		member  actor.Ref
		session string
		shares  map[string]int // nil unless the group is small
		donors  []string       // the members from which the member could claim a partition
	}
	// claimFrom makes a member claim a partition.
	claimFrom struct{ session string }
)

// Receive handles one message.
func (s *spreader) Receive(ctx actor.Context, msg actor.Message) {
	m, ok := msg.(shareReport)
	if !ok {
		return
	}
	s.add(s.shares[m.member], -1)
	delete(s.shares, m.member)
	if m.shares == nil {
		return
	}
	load := func(session string) int { return s.load[session] + m.shares[session] }
	if len(m.donors) > 0 {
		donor := slices.MaxFunc(m.donors, func(a, b string) int { return load(a) - load(b) })
		if load(donor) >= load(m.session)+2 {
			m.shares[donor]--
			m.shares[m.session]++
			ctx.Send(m.member, claimFrom{donor})
		}
	}
	s.shares[m.member] = m.shares
	s.add(m.shares, 1)
}

func (s *spreader) add(shares map[string]int, sign int) {
	for session, n := range shares { //deterministic:ignore it only counts
		if s.load[session] += sign * n; s.load[session] == 0 {
			delete(s.load, session)
		}
	}
}

// spread reports the shares to the spreader, and ends a claim that has succeeded or cannot.
func (g *group) spread(ctx actor.Context, v View, owned map[string][]int) {
	if g.Spreader == nil {
		return
	}
	quota, roundedUp := quotas(v, owned)
	if len(owned[g.me()]) > 0 || quota[g.me()] == 0 {
		g.release(ctx, &g.claim)
	}
	report := shareReport{member: ctx.Self(), session: g.me()}
	if g.Partitions < len(g.peers) {
		report.shares = quota
		if quota[g.me()] == 0 && g.rollCall.pause == 0 && g.snapshot.Health == Healthy {
			usual := usualQuotas(v, owned)
			report.donors = slices.DeleteFunc(roundedUp, func(m string) bool {
				return v.Claims[m] != "" || len(owned[m]) < quota[m] || quota[m] > usual[m]
			})
		}
	}
	ctx.Send(g.Spreader, report)
}

// usualQuotas returns the quotas that the members would have if none were resting. What a member has
// beyond that is only lent to it. A claim on it could outlast the rest, and take the member's own share.
func usualQuotas(v View, owned map[string][]int) map[string]int {
	v.Full = nil
	quota, _ := quotas(v, owned)
	return quota
}

// claimFrom acquires the flag "spare" of another member, which then hands over a partition.
func (g *group) claimFrom(ctx actor.Context, session string) {
	if i := slices.IndexFunc(g.peers, func(p peer) bool { return p.Session == session }); i >= 0 {
		g.setFlag(ctx, &g.claim, flagName(g.Name, g.peers[i].seat, flagSpare), true)
		g.membersMayHaveChanged(ctx)
	}
}
