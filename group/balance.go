package group

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
)

// balance starts the partitions that this member should own, and stops the others.
func (g *group) balance(ctx actor.Context, v View) {
	me := g.seats[0].Session()
	if !slices.Contains(v.Seats, me) {
		return // the store answered before it has granted the seat, or the seat is lost
	}
	mine := g.limit(ctx, v, me)
	g.snapshot.Members, g.snapshot.Partitions = countMembers(v), mine
	g.publish()
	wanted := make(map[int]bool, len(mine))
	for _, p := range mine {
		wanted[p] = true
		if _, runs := g.running[p]; !runs {
			g.running[p] = false
			ctx.Send(g.Host, Start{Partition: p})
		}
	}
	for _, p := range slices.Sorted(maps.Keys(g.running)) {
		if !wanted[p] {
			g.stop(ctx, p)
		}
	}
}

func countMembers(v View) int {
	members := make(map[string]bool)
	for _, session := range v.Seats {
		members[session] = true
	}
	return len(members)
}

// limit returns the partitions that this member should own, but not more than it may. If it owns as many as it may,
// and should own more, it tells the other members, so that they take the rest.
func (g *group) limit(ctx actor.Context, v View, me string) []int {
	mine := partitionsOf(Assign(v), me)
	if g.Most == 0 {
		return mine
	}
	wasFull := v.Full[me]
	delete(v.Full, me)
	share := len(partitionsOf(Assign(v), me))
	owned := len(v.byOwner()[me])
	switch isFull := share > g.Most && owned >= g.Most; {
	case isFull && !wasFull && g.full == nil:
		g.full = g.lock(ctx, lock.Acquire{}, observe.Discard, strings.Replace(g.seats[0].Name(), ":member:", ":full:", 1))
	case !isFull:
		g.release(ctx, &g.full)
	}
	if len(mine) > g.Most {
		slices.SortStableFunc(mine, func(a, b int) int { return cmp.Compare(v.rank(a, me), v.rank(b, me)) })
		mine = mine[:g.Most]
		slices.Sort(mine)
	}
	return mine
}

// rank orders partitions: first those that the session owns, the oldest first, and then the others.
func (v View) rank(p int, session string) uint64 {
	if v.Owners[p].Session == session {
		return v.Owners[p].Token
	}
	return 1<<63 + uint64(p)
}

func partitionsOf(target []string, session string) (partitions []int) {
	for p, s := range target {
		if s == session {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// stop makes the host stop a partition, if it does not do so already.
func (g *group) stop(ctx actor.Context, p int) {
	if !g.running[p] {
		g.running[p] = true
		ctx.Send(g.Host, Stop{Partition: p})
	}
}

func (g *group) stopAll(ctx actor.Context) {
	for _, p := range slices.Sorted(maps.Keys(g.running)) {
		g.stop(ctx, p)
	}
}
