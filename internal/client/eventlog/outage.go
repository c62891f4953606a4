package eventlog

import (
	"time"

	"github.com/simba-go/simba/observe"
)

// outageMargin is how long before and after an outage a failed call may be part of it. The session
// notices an outage only at its next renewal, and a call can time out after the recovery.
const outageMargin = 10 * time.Second

// outage keeps the failed calls that merely follow from an unreachable store out of the warnings.
// Renewals decide whether the store is reachable, so the line of a failed call waits for the next.
type outage struct {
	began time.Time // when the session first failed to reach the store; zero if it reaches it
	ended time.Time // when the last outage ended
	// suspended is the first failed renewal. The log repeats it while a long lease lasts.
	suspended observe.SessionSuspended

	firstFailure time.Time    // of the calls that have failed since the last renewal, or zero
	held         []failedCall // one for each warning
	isHeld       map[warning]bool
}

// failedCall is the line about a call to the store that has failed.
type failedCall struct {
	about   observe.Record
	warning warning
	args    []any
}

// explains reports whether a failure at this time follows from an outage.
func (o *outage) explains(at time.Time) bool {
	return !o.began.IsZero() || at.Sub(o.ended) < outageMargin
}

// storeLost is called for each failure of the session to reach the store.
func (l *eventLog) storeLost(at time.Time) {
	if o := &l.outage; o.began.IsZero() {
		o.began = at
		if at.Sub(o.firstFailure) < outageMargin {
			o.began = o.firstFailure
		}
	}
	l.writeHeldCalls()
}

// storeFound ends the outage, and returns its duration. That is zero if there was none.
func (l *eventLog) storeFound(at time.Time) time.Duration {
	began := l.outage.began
	if began.IsZero() {
		return 0
	}
	l.outage = outage{ended: at}
	return at.Sub(began).Round(100 * time.Millisecond)
}

// callFailed logs a failed call, now or after the next renewal.
func (l *eventLog) callFailed(r observe.Record, w warning, args ...any) {
	o, call := &l.outage, failedCall{r, w, args}
	if o.explains(r.Time) {
		l.writeCall(call)
		return
	}
	isFirst := o.firstFailure.IsZero()
	if isFirst {
		o.firstFailure = r.Time
		o.isHeld = make(map[warning]bool)
	}
	switch {
	case isFirst && isAboutLeases(r.Event), l.warnings.isRecent(r.Time, w):
		l.writeCall(call)
	case !o.isHeld[w]:
		o.isHeld[w] = true
		o.held = append(o.held, call)
	}
	if r.Time.Sub(o.firstFailure) >= outageMargin { // with a long lease, the renewal is far away
		l.writeHeldCalls()
	}
}

// isAboutLeases reports whether the line of a failure is a clear first sign of an outage, too.
func isAboutLeases(e observe.Event) bool {
	call, ok := e.(observe.CallFailed)
	return ok && call.Operation != observe.Sweep
}

// writeHeldCallsOf ends the wait if a line about name is held, which must come before its next line.
func (l *eventLog) writeHeldCallsOf(name string) {
	if l.outage.isHeld[warning{recordFailed, name}] || l.outage.isHeld[warning{requestsFailed, name}] {
		l.writeHeldCalls()
	}
}

func (l *eventLog) writeHeldCalls() {
	held, current := l.outage.held, l.handler.about
	l.outage.firstFailure = time.Time{}
	l.outage.held, l.outage.isHeld = nil, nil
	for _, call := range held {
		l.handler.about = call.about
		l.writeCall(call)
	}
	l.handler.about = current
}

func (l *eventLog) writeCall(call failedCall) {
	at := call.about.Time
	if l.outage.explains(at) {
		l.log.Debug(call.warning.message, call.args...)
		return
	}
	if _, ok := call.about.Event.(observe.NoteFailed); ok && !l.warnings.isRecent(at, call.warning) {
		l.warnings.begin(at, failingSchedule(call.about))
	}
	l.warnLimited(at, call.warning, call.args...)
}
