package sim_test

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// taskCode returns user code whose task always runs like that.
func taskCode(run sim.TaskRun) sim.UserCode {
	return sim.UserCode{Task: func(*term.Term) sim.TaskRun { return run }}
}

// callbackCode returns user code whose callbacks always run like that.
func callbackCode(run sim.CallbackRun) sim.UserCode {
	return sim.UserCode{Callback: func(*term.Term, term.Reason) sim.CallbackRun { return run }}
}

// scheduledCode returns user code with a task that starts each second.
func scheduledCode(t *testing.T, durable bool, lasts time.Duration) sim.UserCode {
	return sim.UserCode{
		Plan: newPlan(t, schedule.Rate(time.Second), schedule.Options{Durable: durable}),
		Task: func(*term.Term) sim.TaskRun { return sim.TaskRun{Duration: max(lasts, time.Millisecond)} },
	}
}

// restartWith restarts the store with a configuration, and the client after it.
func restartWith(h *harness, c memory.Config) {
	h.client.Crash()
	h.ConfigureStore(c)
	h.client.Start()
	h.RunUntil(time.Second, h.client.Live)
}

// dropNext loses the next message of a type to the client.
func dropNext[M actor.Message](h *harness) {
	h.Net.DropNext(h.Store, h.client.Node, func(msg actor.Message) bool { _, ok := msg.(M); return ok })
}

// TestSituationsOccur causes each situation, and checks its count.
func TestSituationsOccur(t *testing.T) {
	boom := errors.New("boom")
	for _, tt := range []struct {
		want  sim.Situation
		times uint64
		do    func(h *harness)
		not   []sim.Situation // that must not occur
	}{
		{sim.TermBegun, 2, func(h *harness) { h.lead(sim.UserCode{}); h.client.Elect("y", sim.UserCode{}); h.RunFor(0) }, []sim.Situation{sim.SessionReopened}},
		{sim.TaskFailed, 1, func(h *harness) {
			h.lead(taskCode(sim.TaskRun{Duration: time.Second, Err: boom}))
			h.RunFor(time.Minute)
		}, []sim.Situation{sim.TaskPanicked}},
		{sim.TaskPanicked, 1, func(h *harness) {
			h.lead(taskCode(sim.TaskRun{Duration: time.Second, Panics: true}))
			h.RunFor(time.Minute)
		}, []sim.Situation{sim.TaskFailed}},
		{sim.HandoverTimedOut, 1, func(h *harness) {
			e, _ := h.lead(taskCode(sim.TaskRun{IgnoresCancel: true}))
			e.StepDown(0)
			h.RunFor(time.Minute)
		}, []sim.Situation{sim.LostDuringHandover, sim.TaskFailed}},
		{sim.TaskOverran, 1, func(h *harness) {
			h.lead(taskCode(sim.TaskRun{IgnoresCancel: true}))
			h.Net.Cut(h.client.Node, h.Store)
			h.RunFor(time.Minute)
		}, []sim.Situation{sim.HandoverTimedOut}},
		{sim.LostDuringHandover, 1, func(h *harness) {
			e, _ := h.lead(taskCode(sim.TaskRun{IgnoresCancel: true}))
			e.StepDown(0)
			h.RunFor(0)
			h.LoseData() // the session learns of it before the handover times out
			h.RunFor(params.RenewInterval)
		}, []sim.Situation{sim.HandoverTimedOut, sim.SteppedDown}},
		{sim.CallbackPanicked, 2, func(h *harness) { h.lead(callbackCode(sim.CallbackRun{Panics: true})); h.RunFor(0) }, []sim.Situation{sim.CallbackInline}},
		{sim.CallbackInline, 1, func(h *harness) { h.lead(callbackCode(sim.CallbackRun{Inline: true})); h.RunFor(0) }, []sim.Situation{sim.CallbackPanicked}},
		{sim.ReentrantCall, 1, func(h *harness) { h.lead(callbackCode(sim.CallbackRun{OnStart: func() {}})); h.RunFor(0) }, nil},
		{sim.ReentrantCall, 1, func(h *harness) { h.lead(taskCode(sim.TaskRun{OnStart: func() {}})); h.RunFor(0) }, nil},
		{sim.LeaseShortened, 1, func(h *harness) {
			restartWith(h, memory.Config{MaxLease: params.Lease / 2})
			h.client.Elect("x", sim.UserCode{})
			h.RunFor(params.RenewInterval)
		}, nil},
		{sim.LeaseShortened, 0, func(h *harness) { // the client wants no lease
			restartWith(h, memory.Config{MaxLease: params.Lease / 2})
			h.RunFor(params.RenewInterval)
		}, nil},
		{sim.OpenFailed, 1, func(h *harness) {
			h.client.Crash()
			h.StoreFaults.FailOneIn = 1
			h.client.Start()
			h.RunFor(0)
		}, []sim.Situation{sim.SessionReopened}},
		{sim.SessionReopened, 1, func(h *harness) { h.LoseData(); h.RunFor(params.Lease) }, []sim.Situation{sim.OpenFailed}},
		{sim.DataLost, 1, func(h *harness) { h.LoseData() }, []sim.Situation{sim.LeaseRemoved}},
		{sim.DataRestored, 1, func(h *harness) { h.RestoreData(h.Model.Clone()) }, []sim.Situation{sim.DataLost}},
		{sim.ServerChanged, 1, func(h *harness) { h.ChangeServer(memory.NewModel(memory.Config{}), true) }, []sim.Situation{sim.DataRestored, sim.GrantsWithheld}},
		{sim.GrantsWithheld, 2, func(h *harness) {
			h.Withholds = true
			h.LoseData()
			h.RunFor(2 * params.RenewInterval) // the client has a new session
			h.client.Elect("x", sim.UserCode{})
			h.RunFor(time.Millisecond) // it tries again when the store notifies it that x is free
		}, []sim.Situation{sim.TermBegun}},
		{sim.ExpiredEarly, 1, func(h *harness) { h.SetStoreClock(params.Lease, false) }, []sim.Situation{sim.ClockSetBack}},
		{sim.ExpiredEarly, 0, func(h *harness) { h.SetStoreClock(time.Second, false); h.SetStoreClock(time.Hour, true) }, nil},
		{sim.ClockSetBack, 1, func(h *harness) { h.SetStoreClock(-time.Hour, false) }, []sim.Situation{sim.ExpiredEarly}},
		{sim.LeaseRemoved, 1, func(h *harness) { h.lead(sim.UserCode{}); h.RemoveLease("x") }, []sim.Situation{sim.DataLost}},
		{sim.RenewalUnknown, 1, func(h *harness) { dropNext[*backend.RenewAnswer](h); h.RunFor(3 * params.RenewInterval) }, []sim.Situation{sim.SessionReopened}},
		{sim.SuspendedAndRecovered, 1, func(h *harness) { dropNext[*backend.RenewAnswer](h); h.RunFor(3 * params.RenewInterval) }, nil},
		{sim.AttemptUnknown, 1, func(h *harness) {
			dropNext[*backend.AcquireAnswer](h)
			h.lead(sim.UserCode{})
			h.RunFor(params.RenewInterval)
		}, nil},
		{sim.WinAnswerLost, 1, func(h *harness) { dropNext[*backend.AcquireAnswer](h); h.lead(sim.UserCode{}) }, []sim.Situation{sim.TermBegun}},
		{sim.ReleaseUnknown, 1, func(h *harness) {
			e, _ := h.lead(sim.UserCode{})
			dropNext[*backend.ReleaseAnswer](h)
			e.Stop()
			h.RunFor(params.RenewInterval)
		}, []sim.Situation{sim.RenewalUnknown}},
		{sim.WinAfterStop, 1, func(h *harness) {
			h.Net.Faults.Delay = sim.Constant(time.Millisecond)
			e := h.client.Elect("x", sim.UserCode{})
			h.RunFor(time.Millisecond)
			e.Stop()
			h.RunFor(time.Second)
		}, []sim.Situation{sim.TermBegun}},
		{sim.LateRelease, 1, func(h *harness) {
			e, _ := h.lead(sim.UserCode{})
			h.Net.Faults.Delay = sim.Constant(10 * time.Millisecond)
			e.Stop()
			h.RunFor(5 * time.Millisecond)
			h.RemoveLease("x")
			h.openAndGrant("another", "x")
			h.RunFor(time.Second)
		}, nil},
		{sim.ExpiryWhilePaused, 1, func(h *harness) { h.client.Pause(); h.RunFor(params.Lease); h.client.Resume() }, []sim.Situation{sim.SleptPastDeadline}},
		{sim.ExpiryWhilePaused, 0, func(h *harness) { h.client.Pause(); h.RunFor(params.Lease / 2); h.client.Resume(); h.client.Resume() }, nil},
		{sim.SleptPastDeadline, 1, func(h *harness) { h.client.Suspend(); h.RunFor(params.Lease); h.client.Wake() }, []sim.Situation{sim.ExpiryWhilePaused}},
		{sim.SleptPastDeadline, 0, func(h *harness) { h.client.Suspend(); h.RunFor(params.Lease / 2); h.client.Wake(); h.client.Wake() }, nil},
		{sim.AnswerAfterDeadline, 2, func(h *harness) { h.StoreFaults.AnswerDelay = sim.Constant(params.Lease); h.RunFor(2 * params.Lease) }, nil},
		{sim.TakeoverWhileTaskRuns, 1, func(h *harness) {
			h.lead(taskCode(sim.TaskRun{IgnoresCancel: true}))
			h.client.Pause()
			h.NewClient("b", 0, 1).Elect("x", sim.UserCode{})
			h.RunFor(params.Lease + h.AttemptPeriod())
		}, nil},
		{sim.ScheduleRan, 3, func(h *harness) { h.lead(scheduledCode(t, false, 0)); h.RunFor(2 * time.Second) }, []sim.Situation{sim.DurableTick, sim.TicksSkipped}},
		{sim.DurableTick, 3, func(h *harness) { h.lead(scheduledCode(t, true, 0)); h.RunFor(2 * time.Second) }, []sim.Situation{sim.TicksSkipped, sim.TicksContinued}},
		{sim.TicksSkipped, 1, func(h *harness) { h.lead(scheduledCode(t, true, 2500*time.Millisecond)); h.RunFor(4 * time.Second) }, nil},
		{sim.TicksContinued, 1, func(h *harness) {
			e, _ := h.lead(scheduledCode(t, true, 0))
			h.RunFor(time.Millisecond)
			e.StepDown(0)
			h.RunFor(2 * time.Second)
		}, []sim.Situation{sim.NoteReverted}},
		{sim.NoteReverted, 1, func(h *harness) {
			e, _ := h.lead(scheduledCode(t, true, 0))
			h.RunFor(500 * time.Millisecond)
			h.Net.Faults.Delay = sim.Constant(10 * time.Millisecond)
			h.RunFor(525 * time.Millisecond) // while the store notes the second tick, after its run record
			e.StepDown(0)
			h.RunFor(100 * time.Millisecond)
		}, []sim.Situation{sim.LateNote}},
		{sim.LateNote, 1, func(h *harness) {
			_, tm := h.lead(scheduledCode(t, true, 0))
			h.RunFor(3 * time.Second)
			h.sendTo(h.StoreAddress(), &backend.NoteRequest{
				Call: backend.Call{ID: 1, ReplyTo: h.self, Timeout: time.Second}, Session: tm.Session(),
				Lease: backend.Lease{Name: "x", Token: tm.Token()}, Note: backend.Note{Version: 1, Text: "late"},
			})
		}, []sim.Situation{sim.NoteReverted}},
	} {
		t.Run(tt.want.String(), func(t *testing.T) {
			h := newClientHarness()
			tt.do(h)
			if err := h.Err(); err != nil {
				t.Fatal(err)
			}
			if got := h.Monitor.Occurred[tt.want]; got != tt.times {
				t.Errorf("the situation occurred %d times, want %d", got, tt.times)
			}
			for _, s := range tt.not {
				if got := h.Monitor.Occurred[s]; got > 0 {
					t.Errorf("%v occurred %d times, want none", s, got)
				}
			}
		})
	}
}
