package group

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
)

// balance starts the partitions that this member should own, and stops the others.
func (g *group) balance(ctx actor.Context, v View) {
	owned := v.byOwner()
	g.share = g.usualShare(v, owned)
	g.recuperate(ctx, owned[g.me()])
	g.showHealth(ctx)
	if g.full == nil { // the look may have read the flag that was just released
		delete(v.Full, g.me())
	}
	most := min(g.most(ctx), g.tryBeforeTakingOver(ctx, v, owned))
	g.spread(ctx, v, owned)
	mine := g.limit(ctx, v, g.wanted(ctx, v), most)
	g.restIfHung(ctx, mine)
	g.trackRests(v)
	g.snapshot.Members, g.snapshot.Partitions = len(g.peers), mine
	g.publish()
	for _, p := range mine {
		if _, runs := g.running[p]; !runs {
			g.running[p], g.health.started[p] = false, ctx.Now()
			ctx.Send(g.Host, Start{Partition: p})
		}
	}
	for _, p := range slices.Sorted(maps.Keys(g.running)) {
		if _, wanted := slices.BinarySearch(mine, p); !wanted {
			g.giveAway(ctx, p)
		}
	}
}

// wanted returns the partitions that this member should own, in order: those that [Assign] gives it,
// and those that it runs in the place of members that are silent or resting.
//
//	step            the view that it assumes           without it
//	withoutFailing  its failing partitions are free    a task that fails slowly would stay
//	Assign          that view, with all flags          members would not agree
//	coverForSilent  silent members have no seats       a crashed process would be given partitions
//	keepUsualShare  no member rests                    a rest would move partitions that work
//	takeLeftovers   none rests, and all are members    nothing would be retried while all rest
//
// Before these steps, tryBeforeTakingOver decides whether the member says that it is full.
// Afterwards, limit cuts the result.
func (g *group) wanted(ctx actor.Context, v View) (mine []int) {
	working := g.withoutFailing(ctx, v)
	target := Assign(working)
	g.track(ctx.Now(), v, target)
	extra := make([]bool, g.Partitions)
	g.coverForSilent(ctx, working, extra)
	g.keepUsualShare(working, extra)
	g.takeLeftovers(ctx, v, target, extra)
	for p, session := range target {
		if session == g.me() || extra[p] {
			mine = append(mine, p)
		}
	}
	return mine
}

// limit cuts the partitions down to most. It prefers those that the member owns, the oldest
// first, and takes failing and hung ones last.
func (g *group) limit(ctx actor.Context, v View, mine []int, most int) []int {
	if len(mine) <= most {
		return mine
	}
	rank := func(p int) uint64 {
		if g.snapshot.Health == Resting && g.isHung(ctx, p) { // before the rest, restIfHung must see it
			return math.MaxUint64
		}
		if v.Owners[p].Session == g.me() && !g.keepsFailing(ctx, p) {
			return v.Owners[p].Token
		}
		return 1<<63 + uint64(g.health.failures[p].count)
	}
	slices.SortStableFunc(mine, func(a, b int) int { return cmp.Compare(rank(a), rank(b)) })
	mine = mine[:most]
	slices.Sort(mine)
	return mine
}

func partitionsOf(target []string, session string) (partitions []int) {
	for p, s := range target {
		if s == session {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// MoveTime is how long a task may take to return if its partition moves only to even the load. Its
// process stays, so cutting a message off would gain nothing. The limit is for a task that hangs.
const MoveTime = 10 * time.Minute

// move makes the host stop a partition, and gives its task MoveTime.
func (g *group) move(ctx actor.Context, p int) {
	if !g.running[p] {
		g.running[p], g.moving[p] = true, true
		ctx.Send(g.Host, Stop{Partition: p, Patience: MoveTime})
	}
}

// stop makes the host stop a partition in the usual time, if it does not do so already.
func (g *group) stop(ctx actor.Context, p int) {
	if !g.running[p] || g.moving[p] {
		g.running[p] = true
		delete(g.moving, p)
		ctx.Send(g.Host, Stop{Partition: p})
	}
}

func (g *group) stopAll(ctx actor.Context) {
	for _, p := range slices.Sorted(maps.Keys(g.running)) {
		g.stop(ctx, p)
	}
}
