package eventlog

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/simba-go/simba/internal/client/notice"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// scheduleEvent logs an event about the runs and ticks of a schedule.
func (l *eventLog) scheduleEvent(r observe.Record) {
	at := func(tick int64) time.Time { return time.Unix(0, tick).UTC() }
	switch e := r.Event.(type) {
	case observe.RunEnded:
		l.runEnded(e)
	case SucceededAfterCancel:
		l.succeededAfterCancel(r, e)
	case observe.NoteFailed:
		l.callFailed(r, warning{recordFailed, l.ownerOf(r)}, "name", e.Name, "token", e.Token, "err", e.Err)
	case observe.TickAhead:
		l.tickAhead(e)
	case observe.TicksSkipped:
		l.log.Info("simba: one run makes up for several ticks of a schedule",
			"name", e.Name, "token", e.Token, "skipped", e.Ticks)
	case observe.RunInterrupted:
		args := []any{"name", e.Name, "token", e.Token, "tick", at(e.Tick), "attempt", e.Attempt}
		if e.NoRetry {
			args = append(args, "advice", adviceForLostRun(e.Every))
		}
		if e.Deaths > 0 {
			args = append(args, "deaths", e.Deaths, "advice", jobMayBeFatal)
		}
		l.log.Warn("simba: a run of a schedule was interrupted in an earlier term", args...)
	case observe.RetryPlanned:
		l.log.Info("simba: a tick of a schedule will run again",
			"name", e.Name, "token", e.Token, "tick", at(e.Tick), "attempt", e.Attempt, "in", e.In)
	case observe.TickAbandoned:
		args := []any{"name", e.Name, "token", e.Token, "tick", at(e.Tick), "attempts", e.Attempts, "too_late", e.TooLate}
		if e.Permanent {
			args = append(args, "permanent", true)
		}
		l.log.Error("simba: giving up on a tick of a schedule", args...)
	case observe.TickLost:
		args := []any{"name", e.Name, "token", e.Token, "tick", at(e.Tick)}
		if e.First != 0 {
			args = append(args, "first_tick", at(e.First), "advice", "each tick from first_tick on needs its own request")
		}
		l.log.Warn(lostTickText(e), args...)
	case observe.PausedTickSkipped:
		l.log.Info("simba: a tick of a schedule gets no run, because it was due during a pause",
			"name", e.Name, "token", e.Token, "tick", at(e.Tick))
	case observe.RunDraining:
		l.runDraining(r.Kind, e)
	case observe.DrainEnded:
		l.drainEnded(e)
	case observe.TickWaits:
		l.log.Info("simba: a tick of a schedule waits for the late run of an earlier one",
			"name", e.Name, "token", e.Token, "tick", at(e.Tick), "for", e.For)
	case observe.RunLate:
		l.log.Info("simba: a run of a schedule begins late",
			"name", e.Name, "token", e.Token, "tick", at(e.Tick), "late", e.Late.Round(time.Second))
	case observe.RunOverdue:
		l.log.Error("simba: a run of a schedule ignores its timeout, and no other run starts until it returns, unless the leader changes",
			"name", e.Name, "token", e.Token, "took", e.Took.Round(time.Millisecond))
	case observe.TickMissed:
		l.log.Warn("simba: a tick of a schedule is dropped, because it is too late to start",
			"name", e.Name, "token", e.Token, "late", e.Late.Round(time.Millisecond))
	case observe.ScheduleChanged:
		l.log.Info("simba: the times of a durable schedule have changed",
			"name", e.Name, "token", e.Token)
	case observe.ScheduleStalled:
		l.log.Error("simba: a schedule has no next tick and does not run; check its times and this machine's clock",
			"name", e.Name, "token", e.Token)
	case observe.TimesDiffer:
		l.log.Warn("simba: the leader of a schedule has different times, so those of this process get no runs",
			"name", e.Name, "times", e.Own, "leader_times", e.Leader,
			"advice", "give all replicas the same times and zone; if a different service has a job of this name, give each a namespace in its URL")
	case observe.CronAmbiguous:
		l.log.Warn("simba: dialects of cron disagree about this expression",
			"name", e.Name, "schedule", e.When, "reading", e.Reading)
	}
}

func lostTickText(e observe.TickLost) string {
	if e.InDoubt {
		return "simba: a tick of a schedule gets no run, because it may have had one that the store does not show; " +
			"if it has not, request one with simba jobs run --tick TIME"
	}
	return "simba: the term ended before a tick of a schedule could run here; only a durable schedule makes up for it"
}

// adviceForLostRun returns the advice for a run that has not finished, and is not repeated.
func adviceForLostRun(isEvery bool) string {
	if isEvery {
		return "the unfinished work of this run is lost, and the next run starts anew; " +
			"a Drain (--drain) that is longer than a run lets it finish in a deployment"
	}
	return "the unfinished work of this tick is lost; Retry repeats such a run, and a longer Drain lets it finish in a deployment " +
		"(flags: --attempts, --drain; crontab: attempts=, drain=); Reliable sets both (--reliable; crontab: reliable)"
}

const jobMayBeFatal = "the job may be what kills its process, for example by using up the memory; " +
	"simba jobs pause stops its runs"

// SucceededAfterCancel says that a run has returned nil although its context had ended. It is an
// event for the log only.
type SucceededAfterCancel struct {
	Name  string // of the lease
	Token uint64 // of the term
	Cause error  // of the context
}

// succeededAfterCancel warns once for each job. The partitions of a group count as one.
func (l *eventLog) succeededAfterCancel(r observe.Record, e SucceededAfterCancel) {
	const message = "simba: a run of a schedule returned nil after its context was cancelled, which counts as a success"
	w := warning{message, cmp.Or(r.Group, e.Name)}
	if l.warnings[w.name][w.message] != nil {
		return
	}
	l.warnings.begin(r.Time, w)
	l.log.Warn(message, "name", e.Name, "token", e.Token, "cause", e.Cause,
		"advice", "that is right if it has finished its work; a run that stops early must return an error, such as ctx.Err()")
}

const recordFailed = "simba: a durable schedule cannot read or write its job record at the store, so its next run waits"

// ownerOf returns the group or the large set of a job, and otherwise its name.
func (l *eventLog) ownerOf(r observe.Record) string {
	return cmp.Or(r.Group, l.handler.bursts.largeSetOf(r.Name), r.Name)
}

func (l *eventLog) runDraining(kind observe.Kind, e observe.RunDraining) {
	text := "simba: the handover waits for a run to finish"
	if kind == observe.KindLock { // its caller may only have hung up
		text = "simba: a cancelled call of Once waits for its run to finish"
	}
	detail := slog.Duration("limit", e.Limit)
	if e.Limit == 0 {
		detail = slog.String("cause", "its set moves, edits or removes the job; Drain applies only if the set stops meanwhile")
	}
	l.log.Info(text, "name", e.Name, "token", e.Token, detail)
}

func (l *eventLog) drainEnded(e observe.DrainEnded) {
	text := "simba: the drain has ended, because the run has returned"
	if e.Cancelled {
		text = "simba: the drain has ended, so the run is cancelled"
	}
	l.log.Info(text, "name", e.Name, "token", e.Token, "took", e.Took.Round(time.Millisecond))
}

// runEnded logs the result of a run, at debug level if it succeeded like the one before.
func (l *eventLog) runEnded(e observe.RunEnded) {
	failing := failingSchedule(l.handler.about)
	if e.Err == nil {
		l.writeHeldCallsOf(e.Name)
	}
	if e.Err != nil && !e.Stopped {
		l.warnings.begin(l.handler.about.Time, failing)
	}
	switch stack := stackOf(e.Err); {
	case stack != "":
		l.log.Error("simba: a run of a schedule panicked",
			"name", e.Name, "token", e.Token, "err", e.Err, "stack", stack)
	case e.Stopped && e.Repeats:
		notice.Log(l.log, "simba: a handover stopped a run of a schedule before it had finished; it will be repeated",
			"name", e.Name, "token", e.Token, "took", e.Took.Round(time.Millisecond),
			"result", job.ErrorText(e.Err)) // it may name an item that was cut off
	case e.Stopped:
		l.log.Warn("simba: a handover stopped a run of a schedule before it had finished",
			"name", e.Name, "token", e.Token, "took", e.Took.Round(time.Millisecond), "advice", adviceForLostRun(e.Every))
	case e.Err != nil:
		l.log.Warn("simba: a run of a schedule failed", "name", e.Name, "token", e.Token, "err", e.Err)
	case l.warnings.end(failing):
		l.log.Warn("simba: runs of a schedule succeed again", "name", e.Name, "token", e.Token)
	default:
		l.log.Debug("simba: a run of a schedule returned", "name", e.Name, "token", e.Token, "took", e.Took)
	}
}

// tickAhead warns that wall clocks differ, or that this machine's clock was set back.
func (l *eventLog) tickAhead(e observe.TickAhead) {
	msg := "simba: the last tick of a schedule is ahead of this machine's clock, and the schedule does not run until then; check the clocks of all machines"
	if e.Ignored {
		msg = "simba: the last tick of a schedule is too far ahead of this machine's clock and is ignored, so ticks may run again; check the clocks of all machines"
	}
	l.log.Warn(msg, "name", e.Name, "token", e.Token, "ahead", e.Ahead.Round(time.Second))
}

func failingSchedule(r observe.Record) warning {
	return warning{"failing " + r.Name, cmp.Or(r.Group, r.Name)}
}
