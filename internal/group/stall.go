package group

import (
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/recovery"
)

// After a stall, a member rests by the rule of package recovery (R73), and at least as long as after
// ordinary failures. It shows that with the same flags.

// stalls is what a member knows about stalls in its group.
type stalls struct {
	own         recovery.Replica
	healthyPeer bool            // in the last look
	rested      map[string]bool // the sessions to which partitions may be returning
}

// taskStalled tells a member that the watchdog of a partition has expired.
type taskStalled struct {
	partition int
	recovery.Stalled
}

// taskStalled begins the rest immediately, so that a different member contends when the term ends.
func (g *group) taskStalled(ctx actor.Context, m taskStalled) {
	if g.machine.State() != Joined {
		return
	}
	h, now := &g.health, ctx.Now()
	f := h.failures[m.partition]
	if f.count == 0 {
		f.first = now
	}
	f.count++
	f.forgotten = now.Add(failureMemory * g.Params.Lease)
	f.recovered = now.Add(g.Params.Lease)
	h.failures[m.partition] = f
	g.stalls.own.Stalled(now, m.Silence+g.Params.Lease) // the handover may take a lease
	g.rest(ctx)
	if host, ok := g.Host.(*host); ok && g.stalls.healthyPeer && !host.losesTicks {
		// The task should not start again before the next look gives the partition away. The peer may
		// have stalled too, so the partition can be without an owner for that time.
		host.tell(m.partition, actor.NewRequest(election.StepDown{Cooldown: 2 * g.settleTime()}, discard{}))
	}
	g.membersMayHaveChanged(ctx)
}

// advanceRecovery uses a look in which the member has these partitions, and returns its phase.
func (g *group) advanceRecovery(ctx actor.Context, owned []int) recovery.Phase {
	s, schedules := &g.stalls, g.scheduleHost()
	s.healthyPeer = slices.ContainsFunc(g.peers, func(p peer) bool {
		return p.Session != g.me() && !g.isFull(p)
	})
	if s.own.Phase() == recovery.Healthy {
		return recovery.Healthy
	}
	for _, p := range owned {
		if schedules == nil && g.wasSeenHere(p) { // a schedule may only have waited
			s.own.Kept(ctx.Now(), g.sightings[p].ownerSince)
		}
	}
	phase := s.own.Advance(ctx.Now(), recovery.Situation{
		Hung:        len(g.health.overruns) > 0,
		HealthyPeer: s.healthyPeer,
		NoShare:     g.snapshot.Health == OnTrial && g.sightings != nil && len(g.snapshot.Partitions) == 0,
	})
	if schedules != nil {
		schedules.supervise(phase != recovery.Healthy)
	}
	return phase
}

func (g *group) wasSeenHere(p int) bool { return g.sightings != nil && g.sightings[p].owner == g.me() }

// scheduleHost returns the host if it runs a schedule for each partition, and otherwise nil.
func (g *group) scheduleHost() *host {
	if h, ok := g.Host.(*host); ok && h.scheduled {
		return h
	}
	return nil
}

// trackRests remembers each member that rests, until no partition is on its way back to it.
func (g *group) trackRests(v View) {
	rested := make(map[string]bool)
	for _, p := range g.peers {
		awaited := func(s sighting) bool { return s.target == p.Session && s.owner != p.Session }
		isReturning := g.stalls.rested[p.Session] && slices.ContainsFunc(g.sightings, awaited)
		if isReturning || g.isFull(p) {
			rested[p.Session] = true
		}
	}
	g.stalls.rested = rested
}

// giveAway stops a partition that the member should not own. A schedule that may be returning to a
// broken member first finishes its tick (R73c). It also waits until that member contends, because a
// schedule that is not durable loses the ticks for which it has no owner.
func (g *group) giveAway(ctx actor.Context, p int) {
	schedules, interval := g.scheduleHost(), g.Params.RenewInterval
	switch {
	case g.keepsFailing(ctx, p):
		g.stop(ctx, p)
	case schedules == nil, !g.stalls.rested[g.sightings[p].target], !g.wasSeenHere(p), g.running[p]:
		g.move(ctx, p)
	case ctx.Now().Sub(g.sightings[p].since) >= interval:
		schedules.tell(p, recovery.Yield{Until: ctx.Now().Add(2 * interval)})
	}
}
