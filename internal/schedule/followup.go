package schedule

import (
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// hasChosenRetries reports whether Reliable has chosen the retries, and the user has not.
func (o Options) hasChosenRetries() bool { return o.Reliable && !o.Retry && o.Attempts > 1 }

// retryPolicy returns the policy that the ticks and requests of this job share.
func (e *env) retryPolicy() job.RetryPolicy {
	p := e.Plan.retries()
	p.Name, p.Within = e.Name, e.Plan.RetryWithin
	isOneOfMany := e.Plan.Set != "" || e.IsPartition
	p.Spreads = isOneOfMany && e.Plan.hasChosenRetries() && !e.Plan.retriesCanDropATick()
	return p
}

// retriesCanDropATick reports whether a later success could make the next tick too late. Even an
// earlier attempt can cause that, if it fails where a punctual one would have succeeded.
func (p *Plan) retriesCanDropATick() bool {
	return p.StartWithin != 0 && p.shortestGap() < 24*time.Hour
}

// retries returns the part of the policy that is the same for all jobs with these options.
func (o Options) retries() job.RetryPolicy {
	return job.RetryPolicy{Attempts: o.Attempts, Backoff: o.Backoff, Longest: maxDelay, KeepsPlanned: o.Reliable && !o.Retry}
}

// timeLeft returns how long an attempt may still start, if limit counts from a moment that is age
// ago. A limit of 0 means none. The result is negative if it is too late.
func (o Options) timeLeft(limit, age time.Duration) time.Duration {
	if limit == 0 {
		return job.Unlimited
	}
	return limit + o.Jitter - max(age, -maxDelay/2) // a damaged note must not overflow the sum
}

// announce emits the event for a decision after an attempt.
func (e *env) announce(d job.Decision, tick Moment, attempt int) {
	name, token := e.Name, e.term.Token()
	switch d.Step {
	case job.Retry:
		e.Sink(observe.RetryPlanned{Name: name, Token: token, Tick: int64(tick), Attempt: attempt + 1, In: d.Pause})
	case job.GiveUpSpent, job.GiveUpLate, job.GiveUpPermanent:
		e.Sink(observe.TickAbandoned{
			Name: name, Token: token, Tick: int64(tick), Attempts: attempt,
			TooLate: d.Step == job.GiveUpLate, Permanent: d.Step == job.GiveUpPermanent,
		})
	}
}

// announceInterrupted reports an attempt that an earlier term has left without a result.
func (e *env) announceInterrupted(tick Moment, attempt int, deaths job.Deaths) {
	e.Sink(observe.RunInterrupted{
		Name: e.Name, Token: e.term.Token(), Tick: int64(tick), Attempt: attempt,
		NoRetry: !e.Plan.retries().RepeatsStopped(), Every: e.Plan.when.kind == every,
		Deaths: deaths.Suspicious(),
	})
}
