package group

import (
	"cmp"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/reconnect"
)

// A fault that affects all members reaches them one by one, and ends for them one by one. This file
// keeps the last or the first of them from taking all partitions meanwhile (R62a, R62b).

// mostShares is the load that a member always accepts.
const mostShares = 3

// usualShare returns how many partitions the member would own if none were resting, rounded up.
func (g *group) usualShare(v View, owned map[string][]int) int {
	byWeight := (g.Partitions*g.Weight + len(v.Seats) - 1) / len(v.Seats)
	return max(byWeight, usualQuotas(v, owned)[g.me()]) // the limits of others can make it larger
}

// capacity returns up to how many partitions the member runs in the place of resting members.
func (g *group) capacity(ctx actor.Context, v View) int {
	if !g.MoveFailing || g.tasksWork(ctx) {
		return g.Partitions
	}
	return mostShares * g.share
}

// tasksWork reports whether most tasks of a share have run for a lease duration without a failure.
// One task would prove little, because its partition may have no messages.
func (g *group) tasksWork(ctx actor.Context) bool {
	h, working := &g.health, 0
	for _, p := range g.snapshot.Partitions {
		since, runs := h.started[p]
		if runs && h.failures[p].count == 0 && ctx.Now().Sub(since) >= g.Params.Lease {
			working++
		}
	}
	return 2*working > min(g.share, len(g.snapshot.Partitions))
}

// tryBeforeTakingOver begins a trial if the member would grow beyond its capacity, and returns how
// many partitions it accepts in this look. The flags of the trial make resting members keep the
// others. The member fills its capacity first, or one partition that fails everywhere could be all
// that it tries.
//
// Tasks that take longer than a trial to fail pass it, so a new member can still get all of them.
func (g *group) tryBeforeTakingOver(ctx actor.Context, v View, owned map[string][]int) int {
	quota, _ := quotas(v, owned)
	accepted := max(g.capacity(ctx, v), len(g.snapshot.Partitions))
	if g.snapshot.Health != Healthy || quota[g.me()] <= accepted {
		return g.Partitions
	}
	g.snapshot.Health, g.health.until = OnTrial, ctx.Now().Add(trialLength*g.Params.Lease)
	g.showHealth(ctx)
	return accepted
}

// comeback limits a member that has lost its seat, while the others may still be reconnecting.
//
// It also applies if only this member was cut off. If the group has shrunk to less than a third
// meanwhile, some partitions have no owner until the limit ends.
type comeback struct {
	most  int           // 0 for no limit
	until actor.Instant // set when the member has a seat again
}

// prepareComeback is called when the member has lost its seat. Schedules get no limit, because they
// could lose a tick. Without a partition, the member may not know whether it runs schedules.
func (g *group) prepareComeback() {
	if g.comeback.most == 0 && len(g.snapshot.Partitions) > 0 && g.scheduleHost() == nil {
		g.comeback.most = mostShares * g.share
	}
}

// beginComeback is called when the member has a seat. A further outage does not extend the limit, or
// some partitions would never run while the store keeps failing.
func (g *group) beginComeback(ctx actor.Context) {
	c := &g.comeback
	if c.until == 0 && c.most > 0 && c.most < g.Partitions {
		c.until = ctx.Now().Add(reconnect.Comeback(g.Params.RenewInterval))
	}
}

// most returns the largest number of partitions that the member may own now.
func (g *group) most(ctx actor.Context) int {
	if ctx.Now() >= g.comeback.until {
		g.comeback = comeback{}
	}
	return min(cmp.Or(g.Most, g.Partitions), cmp.Or(g.comeback.most, g.Partitions))
}
