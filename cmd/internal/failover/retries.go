package failover

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/observe"
)

// retryLabel replaces the operator in a request that repeats a tick.
const retryLabel = cronnote.RetryLabel

// retryTick stores the retry of a tick whose first attempt has failed, if the line has retries.
//
// If a run fails on a formerly active machine after a later tick of its line was reported to have no
// result, only the later tick is retried. If a process dies just as a retry starts, and a second
// takeover follows before the report, that attempt counts as failed without that report.
func (d *dispatcher) retryTick(ctx actor.Context, l *line, tick moment, err error) {
	if !l.hasRetries() {
		return
	}
	// Two processes that report the same attempt arrive at the same id.
	r := job.Request{
		ID: 1 + uint64(milli(tick))%job.MaxID, By: retryLabel, Tick: int64(tick), Attempt: 1, Began: timeOf(tick).Unix(),
	}
	if r = l.withResult(r, d.Wall(), err); !r.IsOpen() {
		d.giveUp(l, r)
		return
	}
	r.Error = ""   // the record has it
	wall := d.Wall // a retry in the future is from before a step of the clock
	// While this process was cut off, the active one has retried the tick, and gone on to later ones.
	isOutdated := func(c *job.Control) bool {
		return slices.ContainsFunc(c.Runs, func(other job.Request) bool {
			return other.By == retryLabel && other.Tick > r.Tick && moment(other.Tick) <= wall()
		})
	}
	announce := func(ctx actor.Context) {
		l.retrying = 0
		d.recordRuns(ctx, l)
		d.writer.flush(ctx)
		switch {
		case isOutdated(&l.control):
		case l.control.Find(r.ID) == nil:
			d.giveUp(l, r) // too many requests are waiting
		default:
			d.announceRetry(l, r)
		}
	}
	l.retrying = tick
	d.recordRuns(ctx, l)
	d.changeControl(ctx, l, announce, func(c *job.Control) {
		if !isOutdated(c) {
			c.Enqueue(r)
		}
	})
}

// dropRetry cancels the waiting retry of a tick for which a requested run has succeeded.
func dropRetry(c *job.Control, tick int64) {
	for i, r := range c.Runs {
		if r.By == retryLabel && r.Tick == tick && r.State == job.RequestAccepted {
			c.Runs[i].Cancel()
		}
	}
}

// withResult returns a request after an attempt. It stays open if a retry follows.
func (l *line) withResult(r job.Request, now moment, err error) job.Request {
	r.State, r.Ended, r.Error, r.Code = job.RequestSucceeded, milli(now), "", 0
	r.After = 0
	if err == nil {
		return r
	}
	r.State, r.Error, r.Code = job.RequestFailed, job.ErrorText(err), job.ExitCode(err)
	if next := l.followUp(r, l.timeLeft(r, now), job.Unlimited); next.Step == job.Retry {
		r.State = job.RequestAccepted
		r.After = next.Pause.Milliseconds() // for operators; the back-off of the current file applies
	}
	return r
}

func (l *line) hasRetries() bool { return l.Plan != nil && l.Plan.Attempts > 1 }

// followUp decides what follows the last attempt of r. Unlike a schedule, a line also counts an attempt
// that a deployment has stopped.
func (l *line) followUp(r job.Request, timeLeft, maxPause time.Duration) job.Decision {
	if !l.hasRetries() {
		return job.Decision{Step: job.MoveOn}
	}
	policy := job.RetryPolicy{
		Attempts: l.Plan.Attempts, Backoff: l.Plan.Backoff, Longest: 365 * 24 * time.Hour,
		KeepsPlanned: l.hasChosenRetries(), Name: l.Name,
	}
	return policy.FollowUp(job.Setback{Attempt: r.Attempt, TimeLeft: timeLeft, MaxPause: maxPause, Deaths: l.deaths()})
}

// timeLeft returns for how long an attempt of r may still start. It is negative if it is too late.
func (l *line) timeLeft(r job.Request, now moment) time.Duration {
	if !l.hasRetries() || l.Plan.RetryWithin == 0 {
		return job.Unlimited
	}
	return time.Unix(r.Began, 0).Add(l.Plan.RetryWithin + l.Plan.Jitter).Sub(timeOf(now))
}

// mayRetry reports whether a further attempt of r may start now, after its back-off.
func (l *line) mayRetry(r job.Request, now moment) bool {
	return l.followUp(r, l.timeLeft(r, now), 0).Step == job.Retry
}

// backoff returns the pause after the last attempt of r, or zero if no attempt is left.
func (l *line) backoff(r job.Request) time.Duration {
	return l.followUp(r, job.Unlimited, job.Unlimited).Pause
}

func (l *line) backoffLeft(r job.Request, now moment) time.Duration {
	if r.Attempt == 0 || !l.hasRetries() {
		return 0
	}
	return time.UnixMilli(r.Ended).Add(l.backoff(r)).Sub(timeOf(now))
}

// announceRetry says what follows an attempt of a line with retries.
func (d *dispatcher) announceRetry(l *line, r job.Request) {
	switch {
	case !l.hasRetries():
	case r.State == job.RequestAccepted:
		d.Events(observe.RetryPlanned{
			Name: l.Name, Token: d.claims.Token, Tick: r.Tick, Attempt: r.Attempt + 1, In: l.backoff(r),
		})
	case r.State == job.RequestFailed:
		d.giveUp(l, r)
	}
}

func (d *dispatcher) giveUp(l *line, r job.Request) {
	d.Events(observe.TickAbandoned{
		Name: l.Name, Token: d.claims.Token, Tick: r.Tick, Attempts: r.Attempt,
		TooLate: r.Attempt < l.Plan.Attempts && !l.deaths().AreTooMany(),
	})
	d.notify(l, "the run for %s is given up after attempt %d", format(moment(r.Tick)), r.Attempt)
}
