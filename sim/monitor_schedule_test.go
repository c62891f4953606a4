package sim_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

func newPlan(t *testing.T, w schedule.When, o schedule.Options) *schedule.Plan {
	p, err := schedule.NewPlan("x", w, o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestSchedule: two clients lead alternately, and both run the schedule.
func TestSchedule(t *testing.T) {
	for _, when := range []schedule.When{
		schedule.Every(500 * time.Millisecond), schedule.Rate(time.Second), schedule.Cron("* * * * *", "UTC"),
	} {
		c := sim.NewCluster(sim.Random(1), params)
		runs := make(map[*sim.Client]int)
		for _, name := range []string{"a", "b"} {
			cl := c.NewClient(name, time.Minute, 1)
			cl.Sink = func(e observe.Event) {
				if _, ok := e.(observe.RunStarted); ok {
					runs[cl]++
				}
			}
			cl.Elect("x", sim.UserCode{
				Plan: newPlan(t, when, schedule.Options{}),
				Task: func(*term.Term) sim.TaskRun {
					return sim.TaskRun{Duration: 1500 * time.Millisecond, Cleanup: 100 * time.Millisecond}
				},
			})
		}
		for range 10 {
			if !c.RunUntil(time.Minute, c.HasLeader("x")) {
				t.Fatalf("%v: no client leads: %v", when, c.Err())
			}
			c.RunFor(90 * time.Second)
			leader := c.Leader("x")
			leader.Elections["x"].StepDown(20 * time.Second)
			if !c.RunUntil(20*time.Second, func() bool { next := c.Leader("x"); return next != nil && next != leader }) {
				t.Fatalf("%v: the other client does not lead: %v", when, c.Err())
			}
		}
		if err := c.Err(); err != nil {
			t.Fatal(err)
		}
		if len(runs) != 2 || runs[c.Clients[0]] < 5 || runs[c.Clients[1]] < 5 {
			t.Errorf("%v: one client has %d runs and the other %d, want at least 5 of each", when, runs[c.Clients[0]], runs[c.Clients[1]])
		}
	}
}

// TestMonitorChecksSchedules: runs do not overlap, and no tick runs twice.
func TestMonitorChecksSchedules(t *testing.T) {
	code := sim.UserCode{
		Plan: newPlan(t, schedule.Every(time.Second), schedule.Options{}),
		Task: func(*term.Term) sim.TaskRun { return sim.TaskRun{Duration: time.Second} },
	}
	runViolationTests(t, newClientHarness, []violationTest{
		{"one run after the other", func(h *harness) {
			h.lead(code)
			h.RunFor(10 * time.Second)
		}, sim.Invariant{}},
		{"two runs at once", func(h *harness) {
			_, tm := h.lead(sim.UserCode{Task: sim.RunUntilCancelled})
			ref := h.client.Spawn("another host", sim.NewFakeHost(h.Cluster, "x", code))
			ref.Tell(election.StartTask{ReplyTo: h.listener, Term: tm})
			ref.Tell(election.StartTask{ReplyTo: h.listener, Term: tm})
			h.RunFor(0)
		}, sim.OneTask},
		{"a tick that has already run", func(h *harness) {
			h.client.EmitEvent(observe.RunStarted{Name: "x", Token: 1, Tick: 5})
			h.client.EmitEvent(observe.RunStarted{Name: "y", Token: 1, Tick: 5})
			h.client.EmitEvent(observe.RunStarted{Name: "x", Token: 2, Tick: 5})
		}, sim.TickRunsOnce},
		{"a tick before one that has run", func(h *harness) {
			h.client.EmitEvent(observe.RunStarted{Name: "x", Token: 1, Tick: 5})
			h.client.EmitEvent(observe.RunStarted{Name: "x", Token: 2, Tick: 4})
		}, sim.TickRunsOnce},
		{"a tick again after a loss of the data", func(h *harness) {
			h.client.EmitEvent(observe.RunStarted{Name: "x", Token: 1, Tick: 5})
			h.LoseData()
			h.client.EmitEvent(observe.RunStarted{Name: "x", Token: 2, Tick: 5})
			h.client.EmitEvent(observe.RunStarted{Name: "x", Token: 2})
			h.client.EmitEvent(observe.RunStarted{Name: "x", Token: 2})
		}, sim.Invariant{}},
		{"a run after the end of the task", func(h *harness) {
			e, tm := h.lead(code)
			h.sendTo(e.Ref(), election.TaskExited{Term: tm})
			h.RunFor(10 * time.Second)
		}, sim.HandoverInOrder},
	})
}

// TestMonitorChecksTicks: each tick has a run, or a later run stands for it.
func TestMonitorChecksTicks(t *testing.T) {
	code := sim.UserCode{
		// The schedule itself starts its first run after the end of the test.
		Plan: newPlan(t, schedule.Rate(10*time.Second), schedule.Options{Durable: true, Delay: time.Hour}),
		Task: sim.RunUntilCancelled,
	}
	// runs reports a run of a tick, which also stands for other ticks.
	runs := func(h *harness, tick int64, others int) {
		token := h.client.Elections["x"].Term().Token()
		if others > 0 {
			h.client.EmitEvent(observe.TicksSkipped{Name: "x", Token: token, Ticks: others})
		}
		h.client.EmitEvent(observe.RunStarted{Name: "x", Token: token, Tick: tick * int64(time.Second)})
	}
	// again ends the term, and waits until the client leads with a new one.
	again := func(h *harness, end func(e *sim.Election)) {
		e := h.client.Elections["x"]
		token := e.Term().Token()
		end(e)
		h.RunUntil(time.Minute, func() bool {
			e := h.client.Elections["x"]
			return e != nil && e.Leads() && e.Term().Token() > token
		})
	}
	begun := func(h *harness) {
		h.lead(code)
		runs(h, 100, 0)
	}
	stepDown := func(e *sim.Election) { e.StepDown(0) }
	// afterPlain lets a schedule that is not durable lead in between, and returns its next tick.
	afterPlain := func(h *harness) int64 {
		plain := code
		plain.Plan = newPlan(t, schedule.Cron("0 3 * * *", "UTC"), schedule.Options{})
		replace := func(next sim.UserCode) {
			h.client.Elections["x"].Stop()
			h.RunFor(time.Minute)
			h.lead(next)
		}
		begun(h)
		replace(plain)
		h.RunFor(time.Minute)
		record, _ := schedule.ParseRecord(h.Monitor.Note(job.RunsName("x")))
		if record.Next == 0 {
			t.Error("the plain schedule has not recorded its next tick")
		}
		replace(code)
		return int64(record.Next) / int64(time.Second)
	}
	runViolationTests(t, newClientHarness, []violationTest{
		{"one after the other", func(h *harness) {
			begun(h)
			runs(h, 110, 0)
			runs(h, 140, 2)
			again(h, stepDown)
			runs(h, 160, 1)
		}, sim.Invariant{}},
		{"a tick without a run", func(h *harness) {
			begun(h)
			runs(h, 120, 0)
		}, sim.NoTickLost},
		{"a tick too many", func(h *harness) {
			begun(h)
			runs(h, 120, 2)
		}, sim.NoTickLost},
		{"a tick at the wrong time", func(h *harness) {
			begun(h)
			runs(h, 115, 0)
		}, sim.NoTickLost},
		{"skipped ticks of an earlier run", func(h *harness) {
			begun(h)
			runs(h, 120, 1)
			runs(h, 140, 0)
		}, sim.NoTickLost},
		{"a tick without a run in a handover", func(h *harness) {
			begun(h)
			again(h, stepDown)
			runs(h, 120, 0)
		}, sim.NoTickLost},
		{"a tick without a run in the second handover", func(h *harness) {
			begun(h)
			again(h, stepDown)
			again(h, stepDown)
			runs(h, 120, 0)
		}, sim.NoTickLost},
		{"the next tick of a plain schedule", func(h *harness) {
			runs(h, afterPlain(h), 0)
		}, sim.Invariant{}},
		{"a different tick after a plain schedule", func(h *harness) {
			runs(h, afterPlain(h)+60, 0)
		}, sim.NoTickLost},
		{"a tick that is lost in a crash", func(h *harness) {
			begun(h)
			again(h, func(*sim.Election) {
				h.client.Crash()
				h.client.Start()
				h.client.Elect("x", code)
			})
			runs(h, 120, 0)
			runs(h, 130, 0)
		}, sim.Invariant{}},
		{"ticks before and after a loss of the data", func(h *harness) {
			begun(h)
			again(h, func(*sim.Election) {
				h.LoseData()
				runs(h, 110, 0) // under a term that has not learnt of the loss
			})
			runs(h, 100, 0)
			again(h, stepDown)
			runs(h, 110, 0)
		}, sim.Invariant{}},
		{"a tick without a run after a loss of the data", func(h *harness) {
			begun(h)
			again(h, func(*sim.Election) { h.LoseData() })
			runs(h, 100, 0)
			again(h, stepDown)
			runs(h, 120, 0)
		}, sim.NoTickLost},
		{"a tick without a run after one that was lost in a crash", func(h *harness) {
			begun(h)
			again(h, func(*sim.Election) {
				h.client.Crash()
				h.client.Start()
				h.client.Elect("x", code)
			})
			runs(h, 120, 0)
			runs(h, 140, 0)
		}, sim.NoTickLost},
		{"a note that a handover could not undo", func(h *harness) {
			begun(h)
			again(h, func(e *sim.Election) {
				token := e.Term().Token()
				e.StepDown(0)
				h.client.Sink = func(ev observe.Event) {
					if _, ok := ev.(observe.HandoverStarted); ok {
						h.client.Sink = nil
						h.client.EmitEvent(observe.NoteFailed{Name: "x", Token: token})
					}
				}
			})
			runs(h, 120, 0)
		}, sim.Invariant{}},
		{"a note that could not be written, without a handover", func(h *harness) {
			begun(h)
			h.client.EmitEvent(observe.NoteFailed{Name: "x", Token: h.client.Elections["x"].Term().Token()})
			again(h, stepDown)
			runs(h, 120, 0)
		}, sim.NoTickLost},
	})
}

// A durable cron schedule does not make up for the ticks of the time in which the job was not durable.
func TestMonitorAcceptsTicksLeftToAPlainSchedule(t *testing.T) {
	c := sim.NewCluster(sim.NoFaults(), params)
	lead := func(cl *sim.Client, when schedule.When, durable bool, leads time.Duration) {
		cl.Elect("x", sim.UserCode{
			Plan: newPlan(t, when, schedule.Options{Durable: durable}),
			Task: func(*term.Term) sim.TaskRun { return sim.TaskRun{Duration: time.Millisecond} },
		})
		c.RunFor(leads)
		c.RunUntil(time.Minute, cl.Close().Done)
	}
	first, last := c.NewClient("first", 0, 1), c.NewClient("last", 0, 1)
	lead(first, schedule.Rate(time.Second), true, 15500*time.Millisecond)
	// The wall clock of this client is behind, so its record does not show that the times have changed.
	lead(c.NewClient("behind", 0, 1), schedule.Every(time.Second), false, 10*time.Second)
	before := c.Monitor.Occurred[sim.DurableTick]
	lead(last, schedule.Cron("* * * * *", "UTC"), true, 2*time.Minute)
	if runs := c.Monitor.Occurred[sim.DurableTick] - before; runs == 0 || c.Err() != nil {
		t.Errorf("%d runs of the cron schedule, and the error %v; want some, and no error", runs, c.Err())
	}
}
