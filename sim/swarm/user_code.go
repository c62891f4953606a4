package swarm

import (
	"errors"
	"time"

	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

var errTask = errors.New("the task failed")

// electAll starts an election of each name. Some of them step down after their task has returned.
func (s *Simulation) electAll(cl *sim.Client) {
	if s.crowd != nil || s.permits != nil {
		return
	}
	if s.set != nil {
		s.startSet(cl)
		return
	}
	if s.partitions > 0 {
		s.share(cl)
		return
	}
	cl.Sink = func(e observe.Event) {
		if e, ok := e.(observe.TaskEnded); ok && !s.recovering && s.OneIn("step down after the task", 12) {
			generation := cl.Generation()
			s.In(s.upTo("time after the task", 100*time.Millisecond), func() {
				if cl.Generation() == generation {
					s.stepDown(cl, e.Name)
				}
			})
		}
	}
	if s.jobs != nil {
		cl.Sink = s.jobSink(cl)
	}
	if s.operators != nil {
		cl.Sink = s.operatorSink(cl)
	}
	for _, name := range s.names {
		cl.Elect(name, s.drawUserCode(cl, name))
	}
}

// drawUserCode draws the listener and the task of an election. After the end of all faults,
// they return quickly and do not fail.
func (s *Simulation) drawUserCode(cl *sim.Client, name string) sim.UserCode {
	if s.jobs != nil {
		return s.drawJobCode(cl, name)
	}
	if s.operators != nil {
		return s.drawObeyingCode(cl, name)
	}
	code := sim.UserCode{
		AfterReturn:  election.Policy(s.Choose("after return", 3)),
		AfterFailure: election.Policy(s.Choose("after failure", 3)),
		Refuse:       func(*term.Term) bool { return !s.recovering && s.faults.refusals && s.OneIn("refused callback", 8) },
	}
	onElectedWorks := false // OnElected does the leader's work, and returns when it is cancelled
	if s.yes("listener") {
		inline := s.yes("inline")
		code.Callback = func(*term.Term, term.Reason) sim.CallbackRun {
			if s.recovering && onElectedWorks {
				return sim.CallbackRun{UntilCancelled: true, Duration: cleanup}
			}
			if s.recovering {
				return sim.CallbackRun{}
			}
			longest := 100 * time.Millisecond
			if s.faults.ignoredCancels && !onElectedWorks && s.OneIn("callback ignores its context", 8) {
				longest = maxTaskDuration
			}
			return sim.CallbackRun{
				Duration:       s.upTo("callback", longest),
				UntilCancelled: onElectedWorks,
				Inline:         inline,
				Panics:         s.faults.panics && s.OneIn("callback panics", 8),
				OnStart:        s.drawReentrantCall(cl, name),
			}
		}
	}
	if s.yes("task") || s.durable[name] {
		code.Task = func(*term.Term) sim.TaskRun { return s.drawTaskRun(cl, name) }
		// All elections of a durable name get schedules, so that leaders continue each
		// other's ticks.
		if s.OneIn("schedule", 4) || s.durable[name] && s.Choose("schedule as well", 4) > 0 {
			code.Plan = s.drawPlan(name)
		}
	} else if code.Callback != nil {
		onElectedWorks = s.yes("works in OnElected")
	}
	return code
}

const (
	// maxCleanup is the longest time that a task takes to return after its context was
	// cancelled, unless it ignores its context.
	maxCleanup = time.Second
	// cleanup is the time that each task takes for that after the end of all faults.
	cleanup = 300 * time.Millisecond
)

// drawTaskRun draws one run of a task.
func (s *Simulation) drawTaskRun(cl *sim.Client, name string) sim.TaskRun {
	if s.recovering {
		return sim.TaskRun{Cleanup: cleanup}
	}
	run := sim.TaskRun{Duration: 1 + s.upTo("task duration", maxTaskDuration), Cleanup: s.upTo("task cleanup", maxCleanup), OnStart: s.drawReentrantCall(cl, name)}
	if s.faults.writes {
		run.WriteEvery = 10*time.Millisecond + s.upTo("write interval", 500*time.Millisecond)
	}
	if s.faults.ignoredCancels && s.yes("task ignores its context") {
		run.IgnoresCancel = true
		if s.OneIn("task never returns", 8) {
			run.Duration = 0
		}
	}
	if s.yes("task fails") {
		run.Err = errTask
		run.Panics = s.faults.panics && s.yes("task panics")
	}
	return s.drawWatchdog(run)
}

// drawReentrantCall draws a call of StepDown, Stop or Close from within a callback or task.
// It returns nil for no call.
func (s *Simulation) drawReentrantCall(cl *sim.Client, name string) func() {
	if !s.faults.reentrantCalls || !s.OneIn("reentrant call", 6) {
		return nil
	}
	switch s.Choose("which reentrant call", 3) {
	case 0:
		return func() { s.stepDown(cl, name) }
	case 1:
		return func() { s.stop(cl, name) }
	}
	return func() { s.close(cl) }
}
