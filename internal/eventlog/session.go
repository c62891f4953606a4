package eventlog

import (
	"context"
	"log/slog"
	"time"

	"github.com/simba-go/simba/observe"
)

// sessionEvent logs an event about the session, its calls or the store.
func (l *eventLog) sessionEvent(r observe.Record) {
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
	case observe.CallFailed:
		l.warnLimited(r.Time, callWarnings[e.Operation], "err", e.Err)
	case observe.CallsResumed:
		if l.warnings.end(callWarnings[e.Operation]) {
			l.log.Warn("simba: calls to the store succeed again", "operation", string(e.Operation))
		}
	case observe.StoreWarning:
		l.warnLimited(r.Time, warning{"simba: the store needs attention", "store " + e.Cause},
			"cause", e.Cause, "detail", e.Text)
	case observe.GrantsWithheld:
		l.log.Warn("simba: the store sees this namespace for the first time, or was restarted, and grants no lease yet: earlier leases may still be valid (if no client has used the namespace before, run simba migrate, or call Migrate of the store)",
			"for", e.For.Round(time.Millisecond))
	}
}

func (l *eventLog) sessionEnded(e observe.SessionEnded) {
	if e.Reason.Voluntary() {
		l.log.Debug("simba: session closed", "session", e.Session)
		return
	}
	l.warnings.begin(l.handler.about.Time, noSession)
	l.log.Warn("simba: session ended", "session", e.Session, "reason", e.Reason.String())
}

// Warnings that a later line ends. That line is a warning too, or a quiet log would show only the
// beginning of an incident.
var (
	noSession    = warning{"no session", clientWide}
	callWarnings = map[observe.Operation]warning{
		observe.Acquire:      {"simba: cannot acquire leases", clientWide},
		observe.Release:      {"simba: cannot release leases, so other processes cannot take them", clientWide},
		observe.Watch:        {"simba: notifications of the store have failed, so handovers may be slower until they work again", clientWide},
		observe.Sweep:        {"simba: cannot remove expired records, so the store may fill up", clientWide},
		observe.ReadRequests: {"simba: cannot read or confirm the requests of operators", clientWide},
	}
)
