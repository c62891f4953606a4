package simbatest

import (
	"container/heap"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
)

// Between two runs of a rare job, clients only renew their sessions, poll, and check the wall clock.
// This file leaves that work out. ADR 38 has the reasons.
//
// No time is skipped while a run is in progress or effects are frequent. Nor is it with the user's
// own Store, a kept key of Once, or a schedule that does not follow the wall clock. Each renewal is
// then simulated, and a poller makes each simulated day cost seconds.

// idler tells a scheduler when it may stop the lease clocks.
type idler interface {
	// quietTime returns for how long nothing has happened at least, or zero if that is too short.
	quietTime() time.Duration
	// isIdle reports whether nothing waits for a lease clock without a timer.
	isIdle() bool
	// skippedTime is called when the lease clocks run again.
	skippedTime()
}

// leaseTime is the time from which the clocks of the store and the clients derive.
func (s *scheduler) leaseTime() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.skipsFrom != 0 {
		return s.skipsFrom - s.skipped
	}
	return s.now() - s.skipped
}

// skipIdleTime stops the lease clocks and the timers of all actors until end, another event or a
// submission. The user's timers and the wall clock continue. It reports whether it has done so.
func (s *scheduler) skipIdleTime(timer *time.Timer, end time.Duration) bool {
	if s.idler == nil {
		return false
	}
	quiet, from := s.idler.quietTime(), s.now()
	if quiet == 0 {
		return false
	}
	for _, e := range s.queue {
		switch {
		case e.cancelled:
		case !e.timer:
			end = min(end, e.at)
		case e.watchdog, e.at > from+quiet && !e.sweep: // no other routine timer is that long
			return false
		}
	}
	if end-from < quiet || !s.idler.isIdle() {
		return false
	}
	s.mu.Lock()
	s.skipsFrom = from
	s.mu.Unlock()
	s.sleep(timer, end)
	skipped := s.now() - from
	s.mu.Lock()
	s.skipsFrom, s.skipped = 0, s.skipped+skipped
	s.mu.Unlock()
	for _, e := range s.queue {
		if e.timer {
			e.at += skipped
		}
	}
	heap.Init(&s.queue)
	s.idler.skippedTime()
	return true
}

// quietTime implements idler. Two leases cover a takeover.
func (t *trial) quietTime() time.Duration {
	quiet := max(2*t.lease, 4*tickCheckInterval)
	if t.spec.Period < 10*t.lease || t.now() < max(t.lastEntry+quiet, t.keptUntil) {
		return 0
	}
	return quiet
}

// isIdle implements idler.
func (t *trial) isIdle() bool {
	for _, in := range t.instances {
		if in.dead || in.Client == nil || in.node.actors.closed {
			continue
		}
		snapshot := in.SnapshotWithoutLocks()
		if slices.ContainsFunc(snapshot.Elections, func(e simba.ElectionSnapshot) bool { return e.Cooldown > 0 }) {
			return false
		}
		for _, s := range snapshot.Schedules {
			if s.Running || s.Token != 0 && in.waits[s.Name].wake == nil {
				return false
			}
		}
	}
	return true
}

// skippedTime implements idler. Schedules read the wall clock again, which has jumped for them.
func (t *trial) skippedTime() {
	for _, in := range t.instances {
		if in.dead || in.Client == nil {
			continue
		}
		for _, s := range in.SnapshotWithoutLocks().Schedules {
			if w := in.waits[s.Name]; w.wake != nil {
				t.after(0, &in.node.actors, w.wake)
				delete(in.waits, s.Name)
			}
		}
	}
}

// tickCheckInterval is how often a schedule that waits checks whether a clock has jumped.
const tickCheckInterval = 30 * time.Second

// tickWait says how a schedule waits for its next tick.
type tickWait struct {
	hasRead  bool   // it has read the wall clock since its last check
	readings int    // the number of checks in a row that have read it
	others   int    // the same for those that have not
	wake     func() // delivers the postponed check of a tick of the wall clock; nil if there is none
}

// interceptTicks returns the function that delivers d. It postpones the routine checks of a
// schedule until its tick is near.
func (t *trial) interceptTicks(in *instance, d actor.Delivery) func() {
	name, ok := strings.CutPrefix(d.To.String(), "schedule ")
	if !ok {
		return d.Deliver
	}
	switch messageType(d) {
	case "schedule.clockReading":
		return func() {
			w := in.waits[name]
			w.hasRead = true
			in.waits[name] = w
			d.Deliver()
		}
	case "schedule.tickTimer":
		return func() { t.checkTick(in, name, d.Deliver) }
	}
	return d.Deliver
}

func (t *trial) checkTick(in *instance, name string, deliver func()) {
	w := tickWait{others: in.waits[name].others + 1}
	if in.waits[name].hasRead {
		w = tickWait{readings: in.waits[name].readings + 1}
	}
	// The first reading may lead to a back-off, and a check without one may be outdated.
	if left := in.untilTick(name); left > 2*tickCheckInterval && (w.readings >= 2 || w.others >= 3) {
		e := &event{gate: &in.node.actors}
		e.run = func() {
			if !e.cancelled {
				e.cancelled = true
				in.endPostponement(name)
				deliver()
			}
		}
		t.push(left-left/50, e) // early enough for a clock that drifts
		if w.readings > 0 {
			w.wake = e.run
		}
	} else {
		deliver()
	}
	in.waits[name] = w
}

// endPostponement records that a schedule relies on its own timer again, so no time may be skipped.
func (in *instance) endPostponement(name string) {
	w := in.waits[name]
	w.wake = nil
	in.waits[name] = w
}

// untilTick returns the time until the next run of a schedule, or zero if it has not planned one.
func (in *instance) untilTick(name string) time.Duration {
	if in.dead {
		return 0
	}
	for _, s := range in.SnapshotWithoutLocks().Schedules {
		if s.Name == name && !s.Next.IsZero() {
			return time.Until(s.Next)
		}
	}
	return 0
}

// messageType returns the type of a message, or of the message in a timer. These types are not
// exported; TestIdleTimeIsNearlyFree notices a new name.
func messageType(d actor.Delivery) string {
	v := reflect.ValueOf(d.Message)
	if d.Delay > 0 {
		v = v.Elem().FieldByName("msg").Elem()
	}
	if !v.IsValid() {
		return ""
	}
	return v.Type().String()
}
