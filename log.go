package simba

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/redact/hide"
	"github.com/simba-go/simba/observe"
)

// eventLog logs the events that an operator wants to read. Its methods run on the goroutine of a [receiver], except
// for wants.
type eventLog struct {
	enabled  func(context.Context, slog.Level) bool // of the user's logger
	handler  *eventHandler
	log      *slog.Logger // logs to handler
	warnings warningLimiter
}

// eventHandler gives the lines about an event the time of the event, and says to which group it belongs.
type eventHandler struct {
	slog.Handler
	about observe.Record
}

// Handle implements [slog.Handler].
func (h *eventHandler) Handle(ctx context.Context, r slog.Record) error {
	r.Time = h.about.Time
	if h.about.Group != "" {
		r.AddAttrs(slog.String("group", h.about.Group))
	}
	return h.Handler.Handle(ctx, withoutSecrets(r))
}

// withoutSecrets cleans the errors and the values of panics in a line.
func withoutSecrets(r slog.Record) slog.Record {
	clean := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		if err, ok := a.Value.Any().(error); ok {
			a = slog.Any(a.Key, hide.Clean(err))
		} else if a.Key == "panic" || a.Key == "event" {
			text := fmt.Sprintf("%+v", a.Value.Any())
			if cleaned := hide.Text(text); cleaned != text {
				a = slog.String(a.Key, cleaned)
			}
		}
		clean.AddAttrs(a)
	}
	return clean
}

func newEventLog(logger *slog.Logger) *eventLog {
	h := &eventHandler{Handler: logger.Handler()}
	return &eventLog{enabled: logger.Enabled, handler: h, log: slog.New(h), warnings: warningLimiter{clientWide: {}}}
}

// wants reports whether there is a line for an event. The actors call it, so that frequent events cost them little.
func (l *eventLog) wants(kind observe.Kind, e observe.Event) bool {
	switch e := e.(type) {
	case observe.Renewed, observe.Attempted, observe.Released, observe.HandoverStarted, observe.TaskStarted, observe.RunStarted, observe.Closed:
		return false
	case observe.Elected:
		return kind != observe.KindLock || l.wantsDebug()
	case observe.Revoked:
		return kind != observe.KindLock || !e.Reason.Voluntary() || l.wantsDebug()
	}
	return true
}

func (l *eventLog) wantsDebug() (yes bool) {
	recoverPanic(func() { yes = l.enabled(context.Background(), slog.LevelDebug) })
	return yes
}

// receive logs one event. A panic of the user's logger has no effect.
func (l *eventLog) receive(r observe.Record) {
	l.handler.about = r
	recoverPanic(func() { l.event(r) })
}

func (l *eventLog) event(r observe.Record) {
	switch e := r.Event.(type) {
	case observe.SessionOpened:
		level := slog.LevelDebug
		if l.warnings.end(noSession) {
			level = slog.LevelWarn
		}
		l.log.Log(context.Background(), level, "simba: session opened", "session", e.Session, "remaining", e.Remaining)
	case observe.SessionShortened:
		l.log.Warn("simba: the store grants less of a lease than requested, so renewals come more often",
			"session", e.Session, "asked", e.Asked, "granted", e.Granted, "interval", e.Interval)
	case observe.SessionSuspended:
		l.log.Warn("simba: a renewal failed", "session", e.Session, "err", e.Err)
	case observe.SessionResumed:
		l.log.Warn("simba: renewals succeed again", "session", e.Session)
	case observe.SessionEnded:
		l.sessionEnded(e)
	case observe.OpenFailed:
		l.warnings.begin(r.Time, noSession)
		l.log.Warn("simba: cannot open a session", "err", e.Err, "retry", e.Retry)
	case observe.KeyForgotten:
		l.warnLimited(r.Time, warning{"simba: Once has forgotten an old key, which runs again if it is asked for; to remember keys for a time, use OnceWith and Keep, or simba once --keep", "keys of Once"}, "name", e.Name)
	case observe.StoreWarning:
		l.warnLimited(r.Time, warning{"simba: the store needs attention", "store " + e.Cause}, "cause", e.Cause, "detail", e.Text)
	case observe.GrantsWithheld:
		l.log.Warn("simba: the store sees this namespace for the first time, or was restarted, and grants no lease yet: earlier leases may still be valid (if no client has used the namespace before, run simba migrate, or call Migrate of the store)", "for", e.For.Round(time.Millisecond))
	case observe.EngineFailed:
		l.engineFailed(e.Err)
	case observe.Dropped:
		l.log.Warn("simba: the log was too slow, and lines are missing", "events", e.Count)
	case taskFailed:
		l.taskFailed(r, e)
	case setEvent:
		e.logTo(l, r.Time)
	case slowTakeover:
		l.log.Warn("simba: WithFastTakeover does not work here, so after a crash the leases have to expire", "err", e.err)
	case deadSessionClosed:
		l.log.Info("simba: closed the session of a process that has ended", "session", e.session)
	case nameUnused:
		delete(l.warnings, e.name)
	case nameUsedTwice:
		l.nameUsedTwice(r, e)
	case receiverPanicked:
		l.log.Error("simba: the function for events panicked", "event", e.event, "panic", e.value)
	default:
		l.troubleEvent(r)
	}
}

// leaseEvent logs an event about a name.
func (l *eventLog) leaseEvent(r observe.Record) {
	switch e := r.Event.(type) {
	case observe.Elected:
		level, msg := slog.LevelInfo, "simba: elected"
		switch r.Kind {
		case observe.KindLock:
			level, msg = slog.LevelDebug, "simba: locked"
		case observe.KindSeat:
			msg = "simba: joined the group"
		}
		l.log.Log(context.Background(), level, msg, "name", e.Name, "token", e.Token)
	case observe.Revoked:
		l.revoked(r.Kind, e)
	case observe.GroupBlocked:
		l.warnings.begin(r.Time, blockedGroup(r))
		l.log.Warn("simba: partitions of a group do not run", "name", e.Name, "err", e.Err)
	case observe.HandoverTimedOut:
		l.log.Warn("simba: OnElected or the task did not return before its term was over", "name", e.Name, "token", e.Token)
	case observe.CallbackFailed:
		l.log.Error("simba: a callback panicked", "name", e.Name, "token", e.Token, "err", e.Err, "stack", stackOf(e.Err))
	case observe.CallbackRefused:
		l.log.Warn("simba: the executor refused a callback", "name", e.Name, "token", e.Token, "err", e.Err)
	case observe.TaskEnded:
		l.taskEnded(e)
	case observe.TaskOverrunning:
		l.log.Warn("simba: OnElected or a task still runs although its term has ended", "name", e.Name, "token", e.Token)
	case observe.RunEnded:
		l.runEnded(e)
	case observe.NoteFailed:
		l.warnings.begin(r.Time, failingSchedule(r))
		l.log.Warn("simba: a durable schedule cannot read or write its note at the store", "name", e.Name, "token", e.Token, "err", e.Err)
	case observe.TickAhead:
		l.tickAhead(e)
	case observe.TicksSkipped:
		l.log.Info("simba: one run makes up for several ticks of a schedule", "name", e.Name, "token", e.Token, "skipped", e.Ticks)
	default:
		l.tickEvent(r.Event)
	}
}

// tickEvent logs an event about the ticks of a schedule.
func (l *eventLog) tickEvent(event observe.Event) {
	at := func(tick int64) time.Time { return time.Unix(0, tick).UTC() }
	switch e := event.(type) {
	case observe.RunInterrupted:
		l.log.Warn("simba: a run of a schedule was interrupted in an earlier term", "name", e.Name, "token", e.Token, "tick", at(e.Tick), "attempt", e.Attempt)
	case observe.RetryPlanned:
		l.log.Info("simba: a tick of a schedule will run again", "name", e.Name, "token", e.Token, "tick", at(e.Tick), "attempt", e.Attempt, "in", e.In)
	case observe.TickAbandoned:
		l.log.Error("simba: giving up on a tick of a schedule", "name", e.Name, "token", e.Token, "tick", at(e.Tick), "attempts", e.Attempts, "too_late", e.TooLate)
	case observe.TickLost:
		l.log.Warn("simba: the term ended before a tick of a schedule could run here; only a durable schedule makes up for it", "name", e.Name, "token", e.Token, "tick", at(e.Tick))
	case observe.RunDraining:
		l.log.Info("simba: the handover waits for a run to finish", "name", e.Name, "token", e.Token, "limit", e.Limit)
	case observe.RunOverdue:
		l.log.Error("simba: a run of a schedule ignores its timeout, and no other run starts until it returns", "name", e.Name, "token", e.Token, "took", e.Took.Round(time.Millisecond))
	case observe.TickMissed:
		l.log.Warn("simba: a tick of a schedule is dropped, because it is too late to start", "name", e.Name, "token", e.Token, "late", e.Late.Round(time.Millisecond))
	case observe.ScheduleChanged:
		l.log.Info("simba: the times of a durable schedule have changed, and apply to future ticks only", "name", e.Name, "token", e.Token)
	case observe.ScheduleStalled:
		l.log.Error("simba: a schedule has no next tick and does not run; check its times and this machine's clock", "name", e.Name, "token", e.Token)
	case observe.CronAmbiguous:
		l.log.Warn("simba: dialects of cron disagree about this expression", "name", e.Name, "schedule", e.When, "reading", e.Reading)
	default:
		l.requestEvent(event)
	}
}

// revoked logs the end of a term, as a warning if this client did not want it.
func (l *eventLog) revoked(kind observe.Kind, e observe.Revoked) {
	level, msg := slog.LevelInfo, "simba: revoked"
	switch kind {
	case observe.KindLock:
		level, msg = slog.LevelDebug, "simba: unlocked"
	case observe.KindSeat:
		msg = "simba: left the group"
	}
	if !e.Reason.Voluntary() {
		level = slog.LevelWarn
	}
	l.log.Log(context.Background(), level, msg, "name", e.Name, "token", e.Token, "reason", e.Reason.String())
}

func (l *eventLog) sessionEnded(e observe.SessionEnded) {
	if e.Reason.Voluntary() {
		l.log.Debug("simba: session closed", "session", e.Session)
		return
	}
	l.warnings.begin(l.handler.about.Time, noSession)
	l.log.Warn("simba: session ended", "session", e.Session, "reason", e.Reason.String())
}

func (l *eventLog) taskEnded(e observe.TaskEnded) {
	if stack := stackOf(e.Err); stack != "" {
		l.log.Error("simba: a task panicked", "name", e.Name, "token", e.Token, "err", e.Err, "stack", stack)
		return
	}
	l.log.Debug("simba: a task returned", "name", e.Name, "token", e.Token, "err", e.Err)
}

// runEnded logs the result of a run, at debug level if it succeeded like the one before.
func (l *eventLog) runEnded(e observe.RunEnded) {
	failing := failingSchedule(l.handler.about)
	if e.Err != nil && !e.Stopped {
		l.warnings.begin(l.handler.about.Time, failing)
	}
	switch stack := stackOf(e.Err); {
	case stack != "":
		l.log.Error("simba: a run of a schedule panicked", "name", e.Name, "token", e.Token, "err", e.Err, "stack", stack)
	case e.Stopped:
		l.log.Warn("simba: a handover stopped a run of a schedule before it had finished", "name", e.Name, "token", e.Token, "took", e.Took.Round(time.Millisecond))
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

// stackOf returns the stack of a panic of the user's code, or "" for other errors. It does not unwrap err,
// because the methods of the user's errors may panic.
func stackOf(err error) string {
	if p, ok := err.(*PanicError); ok {
		return string(p.Stack)
	}
	return ""
}

func (l *eventLog) engineFailed(err error) {
	var p *actor.PanicError
	if errors.As(err, &p) {
		l.log.Error("simba: an actor of the engine panicked", "err", err, "stack", string(p.Stack))
		return
	}
	l.log.Error("simba: the engine reports an error", "err", err)
}
