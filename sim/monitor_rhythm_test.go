package sim_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/sim"
)

// TestMonitorChecksRhythm: runs begin at their ticks, however long a run, a pause or a sleep takes.
func TestMonitorChecksRhythm(t *testing.T) {
	const ms = time.Millisecond
	// begin starts a term with a schedule. Its first tick comes after 500 ms.
	begin := func(h *harness, w schedule.When, jitter time.Duration) {
		h.client.AsSchedule(h.self, newPlan(t, w, schedule.Options{Delay: 500 * ms, Jitter: jitter}))
		h.handle(election.StartTask{Term: h.term("s", "x", 1, time.Hour)}, nil)
	}
	// run reports a run that begins after some time and covers several ticks.
	run := func(h *harness, after time.Duration, ticks int) {
		h.RunFor(after)
		h.handle("a tick", func(actor.Context) {
			if ticks > 1 {
				h.client.EmitEvent(observe.TicksSkipped{Name: "x", Token: 1, Ticks: ticks - 1})
			}
			h.client.EmitEvent(observe.RunStarted{Name: "x", Token: 1})
		})
	}
	end := func(h *harness, after time.Duration) {
		h.RunFor(after)
		h.handle("the end of a run", func(actor.Context) { h.client.EmitEvent(observe.RunEnded{Name: "x", Token: 1}) })
	}
	rate, every := schedule.Rate(time.Second), schedule.Every(time.Second)
	runViolationTests(t, newClientHarness, []violationTest{
		{"a rate with short and long runs", func(h *harness) {
			begin(h, rate, 0)
			run(h, 500*ms, 1)
			end(h, 100*ms)
			run(h, 900*ms, 1)
			end(h, 2700*ms)
			run(h, 0, 2)
			end(h, 100*ms)
			run(h, 200*ms, 1)
		}, sim.Invariant{}},
		{"a run during the initial delay", func(h *harness) { begin(h, rate, 0); run(h, 499*ms, 1) }, sim.KeepsRhythm},
		{"a late first run", func(h *harness) { begin(h, rate, 0); run(h, 501*ms, 1) }, sim.KeepsRhythm},
		{"a late run with jitter", func(h *harness) { begin(h, rate, 10*ms); run(h, 510*ms, 1) }, sim.Invariant{}},
		{"a late run with less jitter", func(h *harness) { begin(h, rate, 10*ms); run(h, 511*ms, 1) }, sim.KeepsRhythm},
		{"a rate that counts from the last run", func(h *harness) {
			begin(h, rate, 10*ms)
			run(h, 510*ms, 1)
			end(h, 0)
			run(h, time.Second, 1)
			end(h, 0)
			run(h, 1001*ms, 1)
		}, sim.KeepsRhythm},
		{"a run for each missed tick", func(h *harness) {
			begin(h, rate, 0)
			run(h, 500*ms, 1)
			end(h, 2500*ms)
			run(h, 0, 1)
		}, sim.KeepsRhythm},
		{"a run that covers a later tick", func(h *harness) {
			begin(h, rate, 0)
			run(h, 500*ms, 1)
			end(h, 2500*ms)
			run(h, 0, 3)
		}, sim.KeepsRhythm},
		{"a run after a pause", func(h *harness) {
			begin(h, rate, 0)
			h.client.Pause()
			h.RunFor(2600 * ms)
			h.client.Resume()
			run(h, 0, 3)
		}, sim.Invariant{}},
		{"a pause before the end of the last run", func(h *harness) {
			begin(h, rate, 0)
			run(h, 500*ms, 1)
			h.client.Pause()
			h.client.Resume()
			end(h, 100*ms)
			run(h, 901*ms, 1)
		}, sim.KeepsRhythm},
		{"a run after the end of the last one", func(h *harness) {
			begin(h, every, 0)
			run(h, 500*ms, 1)
			end(h, 3*time.Second)
			run(h, time.Second, 1)
		}, sim.Invariant{}},
		{"a run too early after the end of the last one", func(h *harness) {
			begin(h, every, 0)
			run(h, 500*ms, 1)
			end(h, 3*time.Second)
			run(h, 999*ms, 1)
		}, sim.KeepsRhythm},
	})
}

// TestMonitorChecksRhythmOfTheWallClock: a run of a durable schedule is for the last tick that has passed.
func TestMonitorChecksRhythmOfTheWallClock(t *testing.T) {
	at := func(clock, tick schedule.Moment) func(h *harness) {
		return func(h *harness) {
			clock, tick := clock*schedule.Moment(time.Second), tick*schedule.Moment(time.Second)
			readClock := h.client.AsSchedule(h.self, newPlan(t, schedule.Rate(10*time.Second), schedule.Options{Durable: true}))
			readClock(clock)
			h.handle("a tick", func(actor.Context) { h.client.EmitEvent(observe.RunStarted{Name: "x", Token: 1, Tick: int64(tick)}) })
		}
	}
	runViolationTests(t, newClientHarness, []violationTest{
		{"at the tick", at(100, 100), sim.Invariant{}},
		{"just before the next tick", at(109, 100), sim.Invariant{}},
		{"before the tick", at(99, 100), sim.KeepsRhythm},
		{"after the next tick", at(110, 100), sim.KeepsRhythm},
	})
}
