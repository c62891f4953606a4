package group

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
)

// rollCall finds out who is alive after a process has joined. The seat of a crashed process stays
// occupied for a lease, so a process that restarts in a loop looks like many members.
//
// For a little more than a renew interval, by when all members have seen the newcomer, each member
// looks more often, and acquires its flag "alive" anew after each look. A member whose flag has not
// changed since the newcomer appeared is silent, and gets no partition from a live one (R61).
type rollCall struct {
	pause time.Duration // until the next look; it doubles, and is 0 if no roll call is under way
	alive actor.Ref     // the lock of the member's flag, or nil
}

// answer is the state of a peer in the roll call.
type answer struct {
	missing bool
	token   uint64        // of its flag when the roll call began
	until   actor.Instant // a peer that still has its seat then has renewed its session
}

func isSilent(p peer) bool { return p.answer.missing }

// callRoll records the answers that a look has found, and gives the member's own.
func (g *group) callRoll(ctx actor.Context, newcomer bool) {
	for i, p := range g.peers {
		switch token := g.flagOf(p, flagAlive).Token; {
		case newcomer && p.v2 && p.Session != g.me():
			expired := ctx.Now().Add(max(p.Remaining, g.Params.Lease) + g.Params.RenewInterval)
			g.peers[i].answer = answer{true, token, expired}
		case token != p.answer.token || ctx.Now() >= p.answer.until:
			g.peers[i].answer = answer{}
		}
	}
	r := &g.rollCall
	switch {
	case newcomer && slices.ContainsFunc(g.peers, isSilent):
		r.pause = g.settleTime() / 4
	case r.pause < g.Params.RenewInterval:
		r.pause = min(2*r.pause, g.Params.RenewInterval)
	default:
		r.pause = 0
	}
	g.release(ctx, &r.alive)
	g.setFlag(ctx, &r.alive, flagName(g.Name, g.firstSeat, flagAlive), r.pause > 0)
}

// coverForSilent adds to wanted the partitions that the member would own without the silent members,
// if it owns them already or they are abandoned.
func (g *group) coverForSilent(ctx actor.Context, v View, wanted []bool) {
	if !slices.ContainsFunc(g.peers, isSilent) {
		return
	}
	for _, p := range partitionsOf(Assign(g.without(v, isSilent)), g.me()) {
		wanted[p] = wanted[p] || v.Owners[p].Session == g.me() || g.isAbandoned(ctx, p)
	}
}
