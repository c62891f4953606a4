package schedule

import (
	"cmp"
	"math"
	"slices"
	"sync" //deterministic:ignore no step blocks under the mutex, and the simulator takes one step at a time
	"time"

	"github.com/simba-go/simba/actor"
)

// After downtime, the jobs "close" of 18:00 and "open" of 08:00 are both due. They must run in that
// order, or the shop stays closed. Two rules give them that order:
//
//   - Replicas do not know each other's ticks. So each late tick waits for its startDelay, which is
//     shorter for an older one.
//   - Within a process, it also waits for the earlier ticks in the [Backlog], and for their runs.
const (
	// longestStartDelay is the startDelay of a tick that is not late at all.
	longestStartDelay = 30 * time.Second
	// halvingAge is the lateness at which the startDelay is half as long.
	halvingAge = 6 * time.Hour
	// longestWait limits the wait of a late tick, including its startDelay.
	longestWait = 5 * time.Minute
	// leastDelayedAge is the lateness from which a tick has a startDelay. An ordinary takeover makes a
	// tick less late, and must not take longer because of that delay.
	leastDelayedAge = time.Minute
	// findingTime is how long a late tick without a startDelay waits if other schedules do not know their
	// ticks. Their terms may be beginning together with its own.
	findingTime = 250 * time.Millisecond
	// turnSpacing separates two ticks that are not late, if both reach the end of their wait.
	turnSpacing = 100 * time.Millisecond
)

// startDelay returns how long a tick waits, if it is late by this much when a leader can take it. The
// square root separates ticks that are minutes apart after a short downtime, and those that are hours
// apart after a long one.
func startDelay(late time.Duration) time.Duration {
	return time.Duration(float64(longestStartDelay) / (1 + math.Sqrt(float64(late)/float64(halvingAge))))
}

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
	waiters   []actor.Ref // of the jobs that have joined since all had started; some may have left
	waiting   int
	running   int
	lastStart actor.Instant
	limit     actor.Instant // when the last of its waiters starts in any case
	hold      actor.Instant // as its waiters know it; see holdOf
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

// limitBefore returns by when all earlier ticks will have started, or false if they have.
func (b *Backlog) limitBefore(tick Moment) (limit actor.Instant, found bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	index, _ := b.find(tick)
	for _, t := range slices.Backward(b.turns[:index]) {
		if t.waiting > 0 {
			return t.limit, true
		}
	}
	return 0, false
}

// join adds a waiting job, which starts at limit in any case. Its schedule gets [backlogMoved].
func (b *Backlog) join(tick Moment, limit actor.Instant, schedule actor.Ref) {
	b.mu.Lock()
	defer b.mu.Unlock()
	index, found := b.find(tick)
	if !found {
		b.turns = slices.Insert(b.turns, index, &turn{tick: tick})
	}
	t := b.turns[index]
	if t.waiting == 0 {
		t.waiters, t.limit = nil, limit
	}
	t.waiters, t.waiting, t.limit = append(t.waiters, schedule), t.waiting+1, max(t.limit, limit)
}

// holdOf returns until when earlier ticks keep the jobs of a tick waiting.
func (b *Backlog) holdOf(tick Moment) actor.Instant {
	b.mu.Lock()
	defer b.mu.Unlock()
	index, _ := b.find(tick)
	b.turns[index].hold = b.holdAt(index)
	return b.turns[index].hold
}

// holdAt lets each earlier run have the time that it would have had without the downtime.
func (b *Backlog) holdAt(index int) actor.Instant {
	hold := actor.MinInstant
	for _, earlier := range b.turns[:index] {
		distance := time.Duration(b.turns[index].tick - earlier.tick)
		if earlier.waiting > 0 || distance >= longestWait {
			return actor.MaxInstant
		}
		hold = max(hold, earlier.lastStart.Add(distance))
	}
	return hold
}

// start says that a waiting job begins its run.
func (b *Backlog) start(ctx actor.Context, tick Moment) {
	b.change(ctx, tick, func(t *turn) { t.waiting, t.running, t.lastStart = t.waiting-1, t.running+1, ctx.Now() })
}

// leave removes a job.
func (b *Backlog) leave(ctx actor.Context, tick Moment, hasStarted bool) {
	b.change(ctx, tick, func(t *turn) {
		if hasStarted {
			t.running--
		} else {
			t.waiting--
		}
	})
}

// change changes a turn, and wakes the first waiting one if its hold has changed. The later ones
// wait for that one, so a set with thousands of late ticks does not wake each for each run.
func (b *Backlog) change(ctx actor.Context, tick Moment, edit func(*turn)) {
	b.mu.Lock()
	index, _ := b.find(tick)
	t := b.turns[index]
	if edit(t); t.waiting == 0 && t.running == 0 {
		b.turns = slices.Delete(b.turns, index, index+1)
	}
	var woken []actor.Ref
	if first := slices.IndexFunc(b.turns, func(t *turn) bool { return t.waiting > 0 }); first >= 0 {
		if next, hold := b.turns[first], b.holdAt(first); hold != next.hold {
			next.hold, woken = hold, next.waiters
		}
	}
	b.mu.Unlock()
	for _, schedule := range woken {
		ctx.Send(schedule, backlogMoved{})
	}
}
