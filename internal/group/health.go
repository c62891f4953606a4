package group

import (
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/recovery"
)

// A member rests if a task keeps failing. It keeps the partitions that work, and the failing one
// moves to a healthy member; without such a member, resting ones keep trying. Afterwards the member
// takes its share again. If all its tasks had failed, it first tries a single partition.

// Health says whether a member accepts partitions, given the results of its tasks (R62).
type Health uint8

const (
	// Healthy means that the member takes its share.
	Healthy Health = iota
	// Resting means that a task keeps failing. The member keeps the partitions that run, and leaves
	// the rest to healthy members, if there are any.
	Resting
	// OnTrial means that the member accepts a partition if it has none.
	OnTrial
)

// String returns the name of the state in diagrams and errors.
func (h Health) String() string {
	return actor.NameOf([]string{"HEALTHY", "RESTING", "ON_TRIAL"}, uint8(h), "Health")
}

const (
	// A task keeps failing if it has failed this often, over a renew interval or more.
	failuresToRest = 3

	// Durations, in leases.
	failureMemory  = 4
	slowestFailure = 16 // a task that has run longer before it failed has worked
	shortestRest   = 2
	longestRest    = 32
	trialLength    = 2
)

// health has the failures behind the [Health] in the member's snapshot.
type health struct {
	failures map[int]failures // by partition
	rest     time.Duration    // the length of the last rest
	lasted   time.Duration    // how long the last failing task ran
	until    actor.Instant    // the end of the last rest or trial
	trial    actor.Ref        // the lock of the flag, or nil

	started  map[int]actor.Instant // since when the member contends for a partition
	overruns map[int]actor.Instant // since when the function of a partition has outlasted its term
}

// failures are the recent failures of one partition in this process.
type failures struct {
	count     int
	first     actor.Instant
	forgotten actor.Instant // if it does not fail again by then, the count starts anew
	recovered actor.Instant // if it does not fail again by then, the task works
}

func (g *group) taskFailed(ctx actor.Context, m taskFailed) {
	g.snapshot.TaskErr = &TaskError{Name: PartitionName(g.Name, m.partition), Err: m.err}
	if !g.MoveFailing || g.machine.State() != Joined {
		return
	}
	if unhealthy, ok := m.err.(*recovery.UnhealthyError); ok {
		g.taskStalled(ctx, taskStalled{m.partition, recovery.Stalled{Silence: unhealthy.Silence}})
		return
	}
	h, now := &g.health, ctx.Now()
	f := h.failures[m.partition]
	if f.count == 0 {
		f.first = now
	}
	if h.lasted = m.lasted; m.lasted > slowestFailure*g.Params.Lease {
		h.lasted = 0
	}
	f.count, f.forgotten = f.count+1, now.Add(h.lasted+failureMemory*g.Params.Lease)
	if g.snapshot.Health == OnTrial || f.count >= failuresToRest && now.Sub(f.first) >= g.Params.RenewInterval {
		f.recovered = now.Add(m.lasted + 2*g.Params.RenewInterval)
		g.rest(ctx)
	}
	h.failures[m.partition] = f
}

// rest begins a rest, which is twice as long as the last one, unless that was long ago.
func (g *group) rest(ctx actor.Context) {
	h, lease := &g.health, g.Params.Lease
	if g.snapshot.Health == Resting {
		return
	}
	if ctx.Now().Sub(h.until) > longestRest*lease {
		h.rest = 0
	}
	h.rest = min(max(2*h.rest, shortestRest*lease), longestRest*lease)
	g.snapshot.Health, h.until = Resting, ctx.Now().Add(h.rest)
	g.showHealth(ctx)
}

// recuperate forgets old failures, and ends a rest or a trial whose time is over.
func (g *group) recuperate(ctx actor.Context, owned []int) {
	h, now := &g.health, ctx.Now()
	maps.DeleteFunc(h.failures, func(_ int, f failures) bool { //deterministic:ignore the order does not matter
		return now > f.forgotten
	})
	works := func(p int) bool { return h.failures[p].count == 0 }
	switch phase := g.advanceRecovery(ctx, owned); {
	case now < h.until, phase == recovery.Resting: // the rest or trial goes on
	case g.snapshot.Health == Resting && len(h.overruns) > 0: // a function still hangs
	case phase == recovery.OnTrial: // the rest after a stall is over
		g.snapshot.Health = OnTrial
	case g.snapshot.Health == Resting && !slices.ContainsFunc(owned, works): // no task has worked
		g.snapshot.Health, h.until = OnTrial, now.Add(h.lasted+trialLength*g.Params.Lease)
	default: // a task has worked during the rest, or none has failed during the trial
		g.snapshot.Health = Healthy
	}
}

// showHealth tells the other members whether this one accepts partitions.
func (g *group) showHealth(ctx actor.Context) {
	g.setFlag(ctx, &g.full, fullName(g.Name, g.firstSeat), g.snapshot.Health != Healthy)
	g.setFlag(ctx, &g.health.trial, flagName(g.Name, g.firstSeat, flagTrial), g.snapshot.Health == OnTrial)
}

func (g *group) keepsFailing(ctx actor.Context, p int) bool {
	f, ok := g.health.failures[p]
	return ok && ctx.Now() < f.recovered
}

// withoutFailing returns the view in which a resting member has given up its failing partitions. A
// task that takes a while to fail would otherwise be owned in almost every look, and stay.
func (g *group) withoutFailing(ctx actor.Context, v View) View {
	if g.snapshot.Health != Resting || !v.Full[g.me()] {
		return v
	}
	v.Owners = slices.Clone(v.Owners)
	for p, o := range v.Owners {
		if o.Session == g.me() && g.keepsFailing(ctx, p) {
			v.Owners[p] = Owner{}
		}
	}
	return v
}

// keepUsualShare adds to wanted the partitions that the member would keep if none were resting. The
// shares grow when one rests, but they may be rounded differently.
func (g *group) keepUsualShare(v View, wanted []bool) {
	if !slices.ContainsFunc(g.peers, g.isFull) {
		return
	}
	v.Full = nil
	for _, p := range partitionsOf(Assign(v), g.me()) {
		wanted[p] = wanted[p] || v.Owners[p].Session == g.me()
	}
}

// takeLeftovers adds to wanted some of the partitions that no healthy member takes: the member's
// usual share of them, and as many again that have not failed here, because the member whose share
// they are may be unable to run them.
func (g *group) takeLeftovers(ctx actor.Context, v View, target []string, wanted []bool) {
	if g.snapshot.Health == Healthy || !slices.Contains(target, "") {
		return
	}
	room := g.capacity(ctx, v)
	v = g.without(v, func(p peer) bool { return !p.v2 })
	v.Full = nil
	usual := Assign(v)
	for p, session := range target {
		gets := session == g.me() || session == "" && usual[p] == g.me() || wanted[p]
		if gets || v.Owners[p].Session == g.me() { // one that it gives up may run for a while
			room--
		}
	}
	more := min(g.Partitions/len(g.peers)+1, room)
	for _, p := range partitionsOf(target, "") {
		switch {
		case usual[p] == g.me():
			wanted[p] = true
		case g.isHung(ctx, p): // it would take the place of one that can run
		case more > 0 && g.health.failures[p].count == 0 && g.isAbandoned(ctx, p):
			wanted[p] = true
			more--
		}
	}
}
