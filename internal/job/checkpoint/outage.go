package checkpoint

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/startup/neterr"
	"github.com/simba-go/simba/term"
)

// outagePause is the longest time between two retries. It does not grow, so that work continues
// soon after a restart.
const outagePause = 250 * time.Millisecond

// The timers of an outage.
type (
	outageRetry   struct{}
	outageTimeout struct{}
)

// outage is the part of a checkpoint's actor that gives an unreachable store as much time as a
// silent one gets. A loop that saves for many terms in turn waits once for each of them.
//
// Invariant: all requests during one outage together wait for one Timeout at most.
type outage struct {
	began actor.Instant
	// overBy is the term's deadline at the last failure, or zero after an answer. If the term outlasts
	// it, the store has renewed the session, so a later failure belongs to a new outage.
	overBy actor.Instant

	err            error       // the last one of the request that waits; nil if none waits
	retry, timeout actor.Timer // of that request
}

// accept decides for how long a request may wait. Its caller keeps half of the time until its
// deadline, and until the term's watchdog expires, because it may ignore the error and continue.
func (c *checkpoint) accept(ctx actor.Context, m *actor.Request) checkpointRequest {
	r := checkpointRequest{message: m.Message, replyTo: m.ReplyTo(), patience: c.env.Timeout}
	if limited, ok := m.Message.(Limited); ok {
		r.message, r.ctxErr = limited.Request, limited.Err
		if limited.Limit != 0 {
			r.patience = min(r.patience, limited.Limit/2)
		}
	}
	if w := term.Watchdog(c.term); w != nil {
		if due, isOn := w.Due(); isOn {
			r.patience = min(r.patience, due.Sub(ctx.Now())/2)
		}
	}
	return r
}

// awaitStore plans a retry of the first request, whose call has not reached the store. It reports
// false if there is no time for that.
func (c *checkpoint) awaitStore(ctx actor.Context, err error) bool {
	o, now := &c.outage, ctx.Now()
	if o.overBy == 0 || now > o.overBy {
		o.began = c.began
	}
	o.overBy = now.Add(c.term.Remaining())
	timeToReturn := min(c.env.Timeout/5, time.Second) // for the task, before its term ends
	left := min(o.began.Add(c.queue[0].patience), o.overBy.Add(-timeToReturn)).Sub(now)
	if left <= 0 || c.isCallerStopping() {
		return false
	}
	o.endWait()
	o.err = err
	o.timeout = ctx.After(left, outageTimeout{})
	o.retry = ctx.After(min(c.env.Timeout/10, outagePause), outageRetry{})
	return true
}

// isCallerStopping reports whether the caller of the first request needs its time for a cleanup.
// Close, or the grace period of a command, may leave it only a few seconds.
func (c *checkpoint) isCallerStopping() bool {
	ctxErr := c.queue[0].ctxErr
	return ctxErr != nil && ctxErr() != nil || c.env.IsClosing != nil && c.env.IsClosing()
}

// includes reports whether a request should wait after an error. A server that has just started may
// refuse its users until it has read their roles, so that does not end a wait.
func (o *outage) includes(err error) bool {
	return neterr.IsUnreachable(err) || o.err != nil && errors.Is(err, backend.ErrPermission)
}

func (o *outage) endWait() {
	if o.err != nil {
		o.retry.Stop()
		o.timeout.Stop()
		o.err = nil
	}
}
