package schedule

import (
	"cmp"
	"slices"
	"sync" //deterministic:ignore no step blocks under the mutex, and the simulator takes one step at a time
	"time"

	"github.com/simba-go/simba/actor"
)

// Backlog has the late ticks of a process, from when they are found until their runs have returned.
// Its schedules share it. The zero value is empty, and it is safe for concurrent use.
type Backlog struct {
	mu      sync.Mutex
	turns   []*turn // the earliest tick first
	unknown int     // schedules that do not lead, or have yet to find their first tick
}

// turn has the jobs of a [Backlog] with the same tick. They do not wait for each other.
type turn struct {
	tick      Moment
	lastStart actor.Instant
	jobs      []*lateJob    // in the order in which they have joined; the first one has not left
	waiting   int           // of those
	limit     actor.Instant // of the wait for earlier runs, as the rule gives it
	latest    actor.Instant // when the last of them starts in any case; its next tick may leave it less time
	hold      actor.Instant // as they know it; see holdOf
}

// lateJob is the entry of one job in a [Backlog].
type lateJob struct {
	name          string
	schedule      actor.Ref // gets [backlogMoved] while it waits
	turn          *turn
	started, left bool
}

// backlogMoved tells a schedule that its tick may have to wait less than before.
type backlogMoved struct{}

func (b *Backlog) find(tick Moment) (index int, found bool) {
	return slices.BinarySearchFunc(b.turns, tick, func(t *turn, tick Moment) int { return cmp.Compare(t.tick, tick) })
}

// addUnknown changes the number of schedules that do not know their ticks.
func (b *Backlog) addUnknown(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unknown += n
}

func (b *Backlog) hasUnknown() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.unknown > 0
}

// latestBefore returns by when all earlier ticks will have started, or false if they have.
func (b *Backlog) latestBefore(tick Moment) (latest actor.Instant, found bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	index, _ := b.find(tick)
	for _, t := range b.turns[:index] {
		if t.waiting > 0 && (!found || t.latest > latest) {
			latest, found = t.latest, true
		}
	}
	return latest, found
}

// join adds a waiting job; see [turn] for its limit and its latest start.
func (b *Backlog) join(ctx actor.Context, name string, tick Moment, limit, latest actor.Instant) *lateJob {
	b.mu.Lock()
	defer b.mu.Unlock()
	index, found := b.find(tick)
	if !found {
		b.turns = slices.Insert(b.turns, index, &turn{tick: tick, limit: limit, latest: latest})
	}
	t := b.turns[index]
	j := &lateJob{name: name, schedule: ctx.Self(), turn: t}
	t.jobs, t.waiting = append(t.jobs, j), t.waiting+1
	t.limit, t.latest = max(t.limit, limit), max(t.latest, latest)
	return j
}

// holdOf returns until when earlier ticks keep a job waiting, and the name of one of their jobs.
func (b *Backlog) holdOf(j *lateJob) (until actor.Instant, behind string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	index, _ := b.find(j.turn.tick)
	j.turn.hold, behind = b.holdAt(index)
	return j.turn.hold, behind
}

func (b *Backlog) holdAt(index int) (until actor.Instant, behind string) {
	t, until := b.turns[index], actor.MinInstant
	for _, earlier := range b.turns[:index] {
		if earlier.waiting > 0 {
			return actor.MaxInstant, earlier.jobs[0].name
		}
		if end := waitForRun(earlier.lastStart, time.Duration(t.tick-earlier.tick), t.limit); end > until {
			until, behind = end, earlier.jobs[0].name
		}
	}
	return until, behind
}

// start says that a waiting job begins its run.
func (b *Backlog) start(ctx actor.Context, j *lateJob) {
	b.change(ctx, func() {
		j.started, j.turn.lastStart = true, ctx.Now()
		j.turn.waiting--
	})
}

// leave removes a job.
func (b *Backlog) leave(ctx actor.Context, j *lateJob) {
	b.change(ctx, func() {
		t := j.turn
		if j.left = true; !j.started {
			t.waiting--
		}
		for len(t.jobs) > 0 && t.jobs[0].left {
			t.jobs = t.jobs[1:]
		}
		if index, _ := b.find(t.tick); len(t.jobs) == 0 {
			b.turns = slices.Delete(b.turns, index, index+1)
		}
	})
}

// change makes an edit, and wakes the first waiting turn if its hold has changed. The later ones
// wait for that one, so a set with thousands of late ticks does not wake each for each run.
func (b *Backlog) change(ctx actor.Context, edit func()) {
	b.mu.Lock()
	edit()
	var woken []*lateJob
	if first := slices.IndexFunc(b.turns, func(t *turn) bool { return t.waiting > 0 }); first >= 0 {
		next := b.turns[first]
		if hold, _ := b.holdAt(first); hold != next.hold {
			next.hold, woken = hold, next.jobs
		}
	}
	b.mu.Unlock()
	for _, j := range woken {
		ctx.Send(j.schedule, backlogMoved{})
	}
}
