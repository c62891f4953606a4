package sim

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// The calls that a session repeats after a failure.
const (
	openCall = iota
	releaseCall
	retriedCalls
)

var retriedCallNames = [retriedCalls]string{"open a session", "release leases"}

// retriedCall is the last call of a kind.
type retriedCall struct {
	pendingCall
	failures int           // in a row
	failed   bool          // the last call has failed
	failedAt actor.Instant // by the node's timerTime
}

func (c *retriedCall) fail(at actor.Instant) {
	c.failures, c.failed, c.failedAt = c.failures+1, true, at
}

// checkBackoff checks that a call does not come too early after a failed one.
func (m *Monitor) checkBackoff(rec *nodeRecord, kind int, call backend.Call, session string) {
	if rec.client == nil {
		return
	}
	now, last := rec.node.timerTime(), rec.retried[kind]
	if last.session != session {
		last = retriedCall{}
	}
	if last.id != 0 && !last.failed && !now.Before(last.timeoutAt) {
		last.fail(last.timeoutAt)
	}
	if last.failed {
		if least, waited := m.leastBackoff(last.failures), now.Sub(last.failedAt); waited < least-2*timerRounding {
			m.violateOn(rec.node, pauseAfterFailure, "tries to %s %v after failure number %d in a row, want a pause of at least %v",
				retriedCallNames[kind], waited, last.failures, least)
		}
	}
	last.pendingCall = pendingCall{id: call.ID, session: session, timeoutAt: now.Add(call.Timeout)}
	last.failed = false
	rec.retried[kind] = last
}

// leastBackoff returns the shortest pause after a number of failures in a row. It is half the longest one, which doubles with
// each failure up to a renew interval.
func (m *Monitor) leastBackoff(failures int) time.Duration {
	return max(m.cluster.Params.MinBackoff, m.doubled(failures)/2)
}

// onRetriedAnswer records the answer to a call.
func (rec *nodeRecord) onRetriedAnswer(kind int, id uint64, err error) {
	last := &rec.retried[kind]
	switch now := rec.node.timerTime(); {
	case last.id != id:
	case err == nil, errors.Is(err, backend.ErrExpired):
		*last = retriedCall{}
	case !last.failed && now.Before(last.timeoutAt): // otherwise it has failed with its timeout
		last.fail(now)
	}
}
