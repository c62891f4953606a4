package eventlog

import (
	"cmp"
	"context"
	"log/slog"
	"strings"

	"github.com/simba-go/simba/internal/client/notice"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/observe"
)

// TaskFailed says that a task of Run or Share has returned an error. It is an event for the log only.
type TaskFailed struct {
	Name  string // of the lease
	Token uint64 // of the term
	Err   error  // of the task
}

// TaskRestarted says that a task of Run or Share runs again after it has returned nil, and that the
// program has chosen no policy for that. It is an event for the log only.
type TaskRestarted struct {
	Name  string // of the lease
	Token uint64 // of the term
}

// leaseEvent logs an event about an election, a lock, a group or a key.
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
	case observe.HolderExpired:
		l.holderExpired(r, e)
	case observe.TaskResumed:
		notice.Log(l.log, "simba: a task runs again after its failure", "name", e.Name, "token", e.Token)
	case observe.GroupBlocked:
		l.groupBlocked(r, e)
	case observe.GroupUnblocked:
		if l.warnings.end(blockedGroup(r)) {
			l.log.Warn("simba: the partitions of a group can run again")
		}
	case observe.HandoverTimedOut:
		l.log.Warn("simba: "+workOf(r.Kind, "OnElected or the task")+" did not return before its term was over",
			"name", e.Name, "token", e.Token)
	case observe.CallbackFailed:
		l.log.Error("simba: a callback panicked",
			"name", e.Name, "token", e.Token, "err", e.Err, "stack", stackOf(e.Err))
	case observe.CallbackRefused:
		l.log.Warn("simba: the executor refused a callback", "name", e.Name, "token", e.Token, "err", e.Err)
	case observe.CallbackHanging:
		l.log.Warn("simba: a callback has not returned, and this process does not contend for the name until it does",
			"name", e.Name, "callback", e.Callback, "token", e.Token, "took", e.Took)
	case observe.TaskEnded:
		l.taskEnded(e)
	case TaskFailed:
		l.taskFailed(r, e)
	case TaskRestarted:
		l.log.Warn("simba: a task has returned nil, and runs again; further restarts are not logged",
			"name", e.Name, "token", e.Token,
			"advice", "if it must run only once in a term, use OnReturn(Hold)")
	case observe.WorkStalled:
		l.log.Error("simba: work has stalled and is handed over, because its watchdog has expired",
			"name", e.Name, "token", e.Token, "limit", e.Limit,
			"stack", cmp.Or(e.Stack, "not available; stacks are taken at most once a minute"))
	case observe.TaskOverrunning:
		l.log.Warn("simba: "+workOf(r.Kind, "OnElected or a task")+" still runs although its term has ended",
			"name", e.Name, "token", e.Token)
	}
}

// workOf names the user's code that runs under a lease of this kind.
func workOf(kind observe.Kind, ofElection string) string {
	switch kind {
	case observe.KindSchedule:
		return "a run of a schedule"
	case observe.KindPartition:
		return "the work of a partition"
	}
	return ofElection
}

func (l *eventLog) holderExpired(r observe.Record, e observe.HolderExpired) {
	const message = "simba: took over a lease without notice of a release; its holder may have died, lost the store, or released it just now"
	if r.Time.Before(l.expiriesUntil) {
		l.log.Debug(message, "name", e.Name, "holder", e.Holder)
		return
	}
	l.warnLimited(r.Time, warning{message, clientWide}, "name", e.Name, "holder", e.Holder)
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
	name := e.Name
	switch stem, isReserved := job.Stem(name); {
	case e.Reason.Voluntary():
	case kind != observe.KindLock || !isReserved:
		level = slog.LevelWarn
	case job.IsKeyName(name, stem):
		level, msg = slog.LevelWarn, "simba: a run of Once has lost its lease"
		name = stem
	case !isMembership(strings.TrimPrefix(name, stem)):
		level = slog.LevelWarn
	}
	args := []any{"name", name, "token", e.Token, "reason", e.Reason.String()}
	if slot, ok := slots.ParseName(name); ok && slot.Kind == slots.Permit && kind == observe.KindLock {
		args = append(args, "permit_of", slot.Name) // the program knows only this name, as in LimitRuns
	}
	l.log.Log(context.Background(), level, msg, args...)
}

// isMembership reports whether a lock with this reserved suffix only says that the process takes
// part in a set or crontab. No work runs under it.
func isMembership(suffix string) bool {
	role, _, _ := strings.Cut(strings.TrimPrefix(suffix, ":simba."), ".")
	return role == "seat" || role == "crontab" || role == "process"
}

func (l *eventLog) taskEnded(e observe.TaskEnded) {
	if stack := stackOf(e.Err); stack != "" {
		l.log.Error("simba: a task panicked", "name", e.Name, "token", e.Token, "err", e.Err, "stack", stack)
		return
	}
	l.log.Debug("simba: a task returned", "name", e.Name, "token", e.Token, "err", e.Err)
}

func (l *eventLog) taskFailed(r observe.Record, e TaskFailed) {
	l.warnLimited(r.Time, warning{"simba: a task failed", cmp.Or(r.Group, e.Name)},
		"name", e.Name, "token", e.Token, "err", e.Err, "event", "task_failed") // the command filters by event
}

func (l *eventLog) groupBlocked(r observe.Record, e observe.GroupBlocked) {
	l.warnings.begin(r.Time, blockedGroup(r))
	if _, ok := e.Err.(*group.SizeError); ok {
		l.log.Error("simba: this process joins its group only when the members with a different number of partitions have left",
			"err", e.Err, "advice", "give all members the same number; if you change it on purpose, use AwaitResize")
		return
	}
	l.log.Warn("simba: partitions of a group do not run", "name", e.Name, "err", e.Err)
}

func blockedGroup(r observe.Record) warning { return warning{"blocked", r.Group} }

// stackOf returns the stack of a panic of the user's code, or "" for other errors. It does not unwrap err,
// because the methods of the user's errors may panic.
func stackOf(err error) string {
	if p, ok := err.(*task.PanicError); ok {
		return string(p.Stack)
	}
	return ""
}
