package failover

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

const (
	// retryLabel replaces the operator in a request that repeats a time.
	retryLabel = "simba.retry"
	// maxDoublings limits the back-off, as for a schedule.
	maxDoublings = 5
)

// retryTime stores the retry of a time whose first attempt has failed, if the line has retries.
func (d *dispatcher) retryTime(ctx actor.Context, l *line, tick moment, err error) {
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
	// While this process was cut off, the active one has retried the time, and gone on to later ones.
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

// dropRetry cancels the waiting retry of a time for which a requested run has succeeded.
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
	if err != nil {
		r.State, r.Error, r.Code = job.RequestFailed, job.ErrorText(err), job.ExitCode(err)
		if l.hasRetries() && l.mayRetry(r, now+moment(l.backoff(r))) {
			r.State = job.RequestAccepted
		}
	}
	return r
}

func (l *line) hasRetries() bool { return l.Plan != nil && l.Plan.Attempts > 1 }

// mayRetry reports whether a further attempt of r may start at a moment.
func (l *line) mayRetry(r job.Request, at moment) bool {
	age := timeOf(at).Sub(time.Unix(r.Began, 0))
	return r.Attempt < l.Plan.Attempts && (l.Plan.RetryWithin == 0 || age <= l.Plan.RetryWithin+l.Plan.Jitter)
}

// backoff returns the pause after the last attempt of r.
func (l *line) backoff(r job.Request) time.Duration {
	const longest = 365 * 24 * time.Hour
	return job.Backoff(l.Plan.Backoff, longest, min(r.Attempt-1, maxDoublings))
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
		Name: l.Name, Token: d.claims.Token, Tick: r.Tick, Attempts: r.Attempt, TooLate: r.Attempt < l.Plan.Attempts,
	})
	d.notify(l, "the run for %s is given up after attempt %d", format(moment(r.Tick)), r.Attempt)
}
