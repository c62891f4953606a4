package group

import (
	"slices"

	"github.com/simba-go/simba/actor"
)

// A member cannot run a partition again before the function of its last term has returned. The other
// members would still leave that partition to it, so it rests, whatever its policy for failures is.

// taskOverruns tells a member whether the function of a partition still runs after its term.
type taskOverruns struct {
	partition int
	overruns  bool
}

func (g *group) taskOverruns(ctx actor.Context, m taskOverruns) {
	if m.overruns {
		g.health.overruns[m.partition] = ctx.Now()
	} else {
		delete(g.health.overruns, m.partition)
	}
}

// isHung reports whether the function of a partition has outlasted its term by more than a slow
// function does.
func (g *group) isHung(ctx actor.Context, p int) bool {
	since, ok := g.health.overruns[p]
	return ok && ctx.Now().Sub(since) >= g.Params.RenewInterval
}

// restIfHung begins a rest if the member cannot run one of its partitions. That rest lasts until the
// functions have returned, and does not make later ones longer.
func (g *group) restIfHung(ctx actor.Context, mine []int) {
	isHung := func(p int) bool { return g.isHung(ctx, p) }
	if g.snapshot.Health != Resting && len(g.health.overruns) > 0 && slices.ContainsFunc(mine, isHung) {
		g.snapshot.Health, g.health.until = Resting, ctx.Now()
		g.showHealth(ctx)
	}
}
