package group

import (
	"errors"
	"fmt"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// BlockedError means that partitions do not run because a lease of the group has a holder that does
// not act as a member, such as a plain lock of that name.
type BlockedError struct {
	Group  string         // the name of the group
	Holder backend.Holder // of the lease
}

// Error names the lease and its holder.
func (e *BlockedError) Error() string {
	return fmt.Sprintf("simba: group %q is blocked by %q, which holds the lease %q; no lock or election may use that name",
		e.Group, e.Holder.Label, e.Holder.Name)
}

// blockedBy shows the holder that blocks the group, and reports each one once (R64). A holder that
// is not Held means that nothing blocks the group.
func (g *group) blockedBy(h backend.Holder) {
	last, _ := g.snapshot.Blocked.(*BlockedError)
	switch {
	case !h.Held:
		if g.snapshot.Blocked != nil && !g.noRoom {
			g.Sink(observe.GroupUnblocked{})
		}
		g.snapshot.Blocked = nil
	case last == nil || last.Holder.Name != h.Name || last.Holder.Session != h.Session:
		g.snapshot.Blocked = &BlockedError{Group: g.Name, Holder: h}
		g.Sink(observe.GroupBlocked{Name: h.Name, Err: g.snapshot.Blocked})
	}
}

// checkStuck looks for partitions that have not reached their members for longer than a handover or
// the expiry of a session takes.
func (g *group) checkStuck(ctx actor.Context) {
	peers := make(map[string]peer, len(g.peers))
	for _, p := range g.peers {
		peers[p.Session] = p
	}
	var blocker backend.Holder
	if h := g.look.holders[fullName(g.Name, g.firstSeat)]; g.full != nil && !peers[h.Session].Held {
		blocker = h
	}
	unwanted := -1
	for p, s := range g.sightings {
		switch {
		case ctx.Now().Sub(s.since) < g.Drain+2*g.Params.Lease: // it may be on its way
		case s.owner == "" && s.target == "": // all members are full
			unwanted = p
		case s.owner == s.target: // it has arrived
		case g.moving[p]: // its task is finishing a message
		case peers[s.owner].Held && s.target != g.me() && ctx.Now().Sub(s.since) < MoveTime: // so may be that of a peer
		case s.owner != "" && !peers[s.owner].Held: // its holder is no member
			blocker = g.look.holders[PartitionName(g.Name, p)]
		case s.owner == "" && !peers[s.target].v2: // the seat of its target may be a plain lock
			blocker = peers[s.target].Holder
		case g.mayBeOverlooked(): // the others may compute the shares without this member
			// A slow move to this member looks the same. It then rejoins without need, but only once,
			// because it takes a low seat.
			g.rejoin(ctx)
			return
		}
	}
	g.blockedBy(blocker)
	g.reportUnwanted(unwanted)
}

// reportUnwanted reports once that no member takes the partition p, or for -1, that this is over.
func (g *group) reportUnwanted(p int) {
	was := g.noRoom
	switch g.noRoom = p >= 0; {
	case g.noRoom && !was:
		g.Sink(observe.GroupBlocked{Name: PartitionName(g.Name, p), Err: errNoRoom})
	case was && !g.noRoom && g.snapshot.Blocked == nil:
		g.Sink(observe.GroupUnblocked{})
	}
}

var errNoRoom = errors.New("simba: partitions have no owner, because all members have reached MaxPartitions or their tasks keep failing")

// mayBeOverlooked reports whether so many seats below those of this member are free that another
// member may not read as far.
func (g *group) mayBeOverlooked() bool {
	for seat := g.firstSeat - 1; seat >= 0; seat-- {
		if g.look.holders[seatName(g.Name, seat)].Held {
			return g.firstSeat >= seatsToRead(seat+1)
		}
	}
	return false
}

// checkJoinName is a timer of a member that waits for the join name with this lock.
type checkJoinName struct{ gate actor.Ref }

// checkJoinName asks who holds the join name, once in each lease while the member waits for it.
func (g *group) checkJoinName(ctx actor.Context, m checkJoinName) {
	if m.gate == g.joining.gate && g.joining.term == nil {
		ctx.Send(g.Session, actor.NewRequest(session.Inspect{Names: []string{joinName(g.Name)}}, ctx.Self()))
		ctx.After(g.Params.Lease, m)
	}
}

// joinNameRead reports a holder that has kept the join name from one check to the next.
func (g *group) joinNameRead(m *backend.InspectAnswer) {
	if m.Err != nil || len(m.Holders) != 1 || g.machine.State() != Joining || g.joining.term != nil {
		return
	}
	h := m.Holders[0]
	if h.Token == g.joining.blocker {
		g.blockedBy(h)
	}
	g.joining.blocker = h.Token
}
