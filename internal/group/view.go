package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/batchsize"
	"github.com/simba-go/simba/session"
)

// look is the state of a member that reads the owners of seats and partitions from the store. It reads all seats while
// it joins, and the old partitions if their number changes. Later it reads as many seats as the group is known to have,
// the flags of its members, and the partitions.
//
// It reads the owners of all partitions once per renew interval, 1,000 in a call.
//
// If a group grows beyond twice its size plus 8 within about a second, and most newcomers leave
// again, a member can overlook the last one. No partition gets two owners, but shares can stay
// uneven until one of the two joins again.
//
// After a timeout, the member reads in smaller batches, so a slow store only delays its join.
type look struct {
	number    uint64                    // tells looks apart, so that late answers have no effect
	names     []string                  // still to read; nil if no look is under way
	holders   map[string]backend.Holder // read so far, by name
	seats     int                       // number of seats in this look
	members   int                       // the highest occupied seat in the last look, plus 1
	again     bool                      // something has changed during the look
	scheduled actor.Timer
	settling  bool // scheduled is for a change

	limit  batchsize.Limit // of a read; it lasts from one look to the next
	sentAt actor.Instant   // of the last read
}

// membersMayHaveChanged is called when the store reports that a process has joined or left. The member looks a little
// later, because more changes may follow.
func (g *group) membersMayHaveChanged(ctx actor.Context) {
	if g.machine.State() == Joined && !g.look.settling {
		g.scheduleLook(ctx, true)
	}
}

func (g *group) scheduleLook(ctx actor.Context, change bool) {
	if g.look.scheduled != nil {
		g.look.scheduled.Stop()
	}
	delay := cmp.Or(g.rollCall.pause, g.Params.RenewInterval)
	if left := g.comeback.until.Sub(ctx.Now()); g.comeback.until != 0 && left > 0 {
		delay = min(delay, left)
	}
	if change {
		delay = g.settleTime()
	}
	g.look.settling = change
	g.look.scheduled = ctx.After(delay, lookNow{})
}

// lookReply is the [actor.Ref] that receives the answers to a look.
type lookReply struct {
	group  actor.Ref
	number uint64
}

// lookAnswer is a part of the answer to a look.
type lookAnswer struct {
	number uint64
	*backend.InspectAnswer
}

func (r lookReply) Tell(answer actor.Message) {
	if a, ok := answer.(*backend.InspectAnswer); ok {
		answer = lookAnswer{r.number, a}
	}
	r.group.Tell(answer)
}

func (r lookReply) String() string { return r.group.String() }

// abandonLook ends a look that is under way, because the member has begun or stopped to join.
func (g *group) abandonLook() {
	g.look.number++
	g.look.names, g.look.again = nil, false
}

// startLook begins to read the owners.
func (g *group) startLook(ctx actor.Context) {
	l := &g.look
	if l.names != nil {
		l.again = true
		return
	}
	l.holders = make(map[string]backend.Holder)
	partitions := 0
	if l.seats = maxSeats; g.machine.State() == Joined {
		l.seats, partitions = seatsToRead(l.members), g.Partitions
	} else if size := g.joining.size(); size != g.Partitions {
		partitions = size
	}
	l.names = append(g.names(seatName, l.seats), g.flagsToRead(ctx.Now(), g.peers, false)...)
	l.names = append(l.names, g.names(PartitionName, partitions)...)
	g.readMore(ctx)
}

// seatsToRead returns how many seats a look reads, given the highest occupied one plus 1.
func seatsToRead(occupied int) int { return min(2*occupied+8, maxSeats) }

// names returns the names of the first n seats or partitions.
func (g *group) names(name func(group string, number int) string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = name(g.Name, i)
	}
	return names
}

// holdersOf returns what the look has found for names.
func (l *look) holdersOf(names []string) []backend.Holder {
	holders := make([]backend.Holder, len(names))
	for i, name := range names {
		holders[i] = l.holders[name]
	}
	return holders
}

// batch returns the names for one read.
func (l *look) batch() []string { return l.names[:min(len(l.names), l.limit.Size())] }

func (g *group) readMore(ctx actor.Context) {
	g.look.sentAt = ctx.Now()
	ctx.Send(g.Session, actor.NewRequest(session.Inspect{Names: g.look.batch()}, lookReply{ctx.Self(), g.look.number}))
}

// inspected handles a part of the answer.
func (g *group) inspected(ctx actor.Context, m lookAnswer) {
	l := &g.look
	if m.number != l.number {
		return
	}
	l.limit.Observe(batchsize.Call{
		Size: len(l.batch()), Took: ctx.Now().Sub(l.sentAt), Timeout: g.Params.RenewInterval, Failed: m.Err != nil,
	})
	if m.Err != nil {
		l.names = nil
		g.joinFailed(ctx, m.Err)
		g.lookAgainLater(ctx)
		return
	}
	for i, h := range m.Holders {
		l.holders[l.names[i]] = h
	}
	if l.names = l.names[len(m.Holders):]; len(l.names) > 0 {
		g.readMore(ctx)
		return
	}
	l.names = nil
	seats := l.holdersOf(g.names(seatName, l.seats))
	l.members = 0
	for i, h := range seats {
		if h.Held {
			l.members = i + 1
		}
	}
	if g.machine.State() == Joining {
		g.seatsRead(ctx, seats, l.holdersOf(g.names(PartitionName, g.joining.size())))
		return
	}
	// What the look has found may call for more seats, or for more flags.
	l.seats = max(l.seats, seatsToRead(l.members))
	peers, newcomer := g.peersOf(ctx.Now(), seats)
	for _, name := range append(g.names(seatName, l.seats), g.flagsToRead(ctx.Now(), peers, newcomer)...) {
		if _, read := l.holders[name]; !read {
			l.names = append(l.names, name)
		}
	}
	if l.names != nil {
		g.readMore(ctx)
		return
	}
	if l.holders[g.seats[0].Name()].Session == g.me() { // otherwise the seat is lost
		g.peers = peers
		g.lookDone(ctx, seats, newcomer)
	}
	l.holders = nil
	g.lookAgainLater(ctx)
}

// lookAgainLater schedules the next look after one has ended. A look for a change that came in the meantime stays scheduled.
func (g *group) lookAgainLater(ctx actor.Context) {
	if g.machine.State() == Joined && !g.look.settling {
		g.scheduleLook(ctx, g.look.again)
	}
	g.look.again = false
}

// lookDone uses the result of a look.
func (g *group) lookDone(ctx actor.Context, seats []backend.Holder, newcomer bool) {
	v := View{Owners: make([]Owner, g.Partitions)}
	for _, h := range seats {
		if h.Held {
			v.Seats = append(v.Seats, h.Session)
		}
	}
	for p := range v.Owners {
		h := g.look.holders[PartitionName(g.Name, p)]
		v.Owners[p] = Owner{Session: h.Session, Token: h.Token}
	}
	g.readFlags(&v)
	watch := map[string]bool{joinName(g.Name): true}
	for _, p := range g.peers {
		if p.Session != g.me() {
			watch[p.Name] = true
		}
	}
	g.updateWatches(ctx, watch)
	g.callRoll(ctx, newcomer)
	g.balance(ctx, v)
	g.checkStuck(ctx)
}

// updateWatches makes the session notify this actor when one of the names becomes free: the join name, after a
// process has joined, and the seats of other members, when they leave or crash.
func (g *group) updateWatches(ctx actor.Context, names map[string]bool) {
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if !g.watched[name] {
			ctx.Send(g.Session, session.Watch{Name: name, Watcher: ctx.Self()})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(g.watched)) {
		if !names[name] {
			ctx.Send(g.Session, session.Unwatch{Name: name, Watcher: ctx.Self()})
		}
	}
	g.watched = names
}

func (g *group) unwatchAll(ctx actor.Context) { g.updateWatches(ctx, nil) }

// sighting is the state of a partition, and since when looks have found it unchanged.
type sighting struct {
	owner, target string
	ownerSince    actor.Instant
	since         actor.Instant // of both
}

// track records the state of each partition.
func (g *group) track(now actor.Instant, v View, target []string) {
	first := g.sightings == nil
	if first {
		g.sightings = make([]sighting, g.Partitions)
	}
	for p, o := range v.Owners {
		switch s := &g.sightings[p]; {
		case first || s.owner != o.Session:
			*s = sighting{o.Session, target[p], now, now}
		case s.target != target[p]:
			s.target, s.since = target[p], now
		}
	}
}

// isAbandoned reports whether a partition is still free when all members have had time to see that.
func (g *group) isAbandoned(ctx actor.Context, p int) bool {
	s := g.sightings[p]
	return s.owner == "" && ctx.Now().Sub(s.ownerSince) >= g.Params.RenewInterval
}
