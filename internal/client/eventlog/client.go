package eventlog

import (
	"errors"
	"log/slog"
	"strings"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
)

// Service names an election or a group.
type Service struct {
	Name  string // of its lease
	Group bool   // it is a group
}

// Events for the log only.
type (
	// NameUsedTwice says that the client already has an election or a group of this name.
	NameUsedTwice Service
	// NameUnused says that the last election or group of this name has ended.
	NameUnused Service
	// SlowTakeover says in Err why WithFastTakeover does not work for this client.
	SlowTakeover struct{ Err error }
	// DeadSessionClosed says that the client has closed Session, whose process has ended.
	DeadSessionClosed struct{ Session string }
	// WorkLeft says that Close has stopped waiting while functions still run.
	WorkLeft struct {
		Names []string // the first few under which they run
		Count int      // of all such names
	}
	// LocksLeft says that Close frees locks that the program has not released in time.
	LocksLeft WorkLeft
	// NestedWait says that a call has waited for a minute within a lock or permit.
	NestedWait struct {
		Name       string   // for which it waits
		Within     []string // the names that its caller holds
		Holder     string   // the label of a holder of Name; empty if none is known
		Err        error    // why the store has not named the holder; may be nil
		Suppressed int      // the number of further such calls for Name, which got no event
	}
)

// clientEvent logs an event about the client itself, and about its use.
func (l *eventLog) clientEvent(r observe.Record) {
	switch e := r.Event.(type) {
	case observe.EngineFailed:
		l.engineFailed(e.Err)
	case observe.Dropped:
		l.log.Warn("simba: the log was too slow, and lines are missing", "events", e.Count)
	case SlowTakeover:
		l.log.Warn("simba: WithFastTakeover does not work here, so after a crash the leases have to expire",
			"err", e.Err)
	case DeadSessionClosed:
		l.log.Info("simba: closed the session of a process that has ended", "session", e.Session)
	case WorkLeft:
		const message = "simba: Close has stopped waiting for work that still runs; an exit of the program cuts it off"
		l.warnLimited(r.Time, warning{message, clientWide}, "names", strings.Join(e.Names, ","), "count", e.Count,
			"advice", "let the work return when its context ends, or give it time with Drain or a later deadline of Close")
	case LocksLeft:
		l.log.Warn("simba: Close frees locks that were not released in time; work under them may overlap with the next holder",
			"names", strings.Join(e.Names, ","), "count", e.Count,
			"advice", "release each lock before Close, or when its context ends")
	case NestedWait:
		l.nestedWait(e)
	case reached:
		close(e)
	case observe.Closed:
		l.writeHeldCalls()
	case NameUnused:
		l.writeHeldCallsOf(e.Name)
		delete(l.warnings, e.Name)
	case NameUsedTwice:
		l.nameUsedTwice(r, e)
	case receiverPanicked:
		l.log.Error("simba: the function for events panicked", "event", e.event, "panic", e.value)
	}
}

func (l *eventLog) nameUsedTwice(r observe.Record, e NameUsedTwice) {
	msg := "simba: this client already has an election or schedule of this name; the second one waits until the first has stopped"
	if e.Group {
		msg = "simba: this client already shares this group; call Share once for each group"
	}
	l.warnLimited(r.Time, warning{msg, e.Name}, "name", e.Name)
}

func (l *eventLog) nestedWait(e NestedWait) {
	const mostNames = 10 // LockAll takes up to 1,000
	holder := slog.String("holder", e.Holder)
	if e.Err != nil {
		holder = slog.Any("err", e.Err)
	}
	args := []any{
		"name", e.Name, "within", strings.Join(e.Within[:min(len(e.Within), mostNames)], ","), holder,
		"advice", "take several names with LockAll or always in the same order, and do not lock a name twice",
	}
	if e.Suppressed > 0 {
		args = append(args, "suppressed", e.Suppressed)
	}
	l.log.Warn("simba: a call has waited for a minute within a lock, which may be a deadlock; it continues to wait", args...)
}

func (l *eventLog) engineFailed(err error) {
	var p *actor.PanicError
	if errors.As(err, &p) {
		l.log.Error("simba: an actor of the engine panicked", "err", err, "stack", string(p.Stack))
		return
	}
	l.log.Error("simba: the engine reports an error", "err", err)
}
