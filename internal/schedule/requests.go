package schedule

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/observe"
)

// requests writes the attempts of requested runs to the job's control. They are not in the [Record],
// because an operator must be able to withdraw or cancel a request.
//
// Invariant: an attempt is claimed with the term's token before it begins, so no later leader repeats
// it unknowingly. Its result replaces only a claim with that token. Each write first restores
// the attempts of this schedule that the store has lost.
type requests struct {
	*env
	current   job.Request // the one that runs, or zero
	amend     actor.Ref   // writes the control, or nil
	claiming  bool        // amend starts an attempt; otherwise it ends one
	failures  int         // of amend, since the handover began
	outcome   outcome     // that amend writes, unless it is claiming
	backoff   backoff     // the last one that this process has begun or seen
	claimed   claimTime   // when the last claim began
	survivor  survivor
	own       job.OwnAttempts
	safeSince actor.Instant // the last write has repaired all losses before this instant
}

// outcome is the end of an attempt. It takes effect unless the request was cancelled meanwhile.
type outcome struct {
	request    job.Request
	next       job.Decision
	failure    failure // for the record; zero if there is none, or the record has it already
	failedHere bool    // the function has failed in this process
}

// backoff is the pause after one attempt of a request, by the actor's clock.
type backoff struct {
	id      uint64
	attempt int
	until   actor.Instant
}

// claimTime has what a claim knows about time. A change of the control must not read clocks.
type claimTime struct {
	policy job.RetryPolicy
	known  backoff
	now    actor.Instant
	wall   Moment
}

// backoffEnd returns when the next attempt of r may begin. The back-off outlasts a handover.
func (t claimTime) backoffEnd(r job.Request) actor.Instant {
	if t.known.id == r.ID && t.known.attempt == r.Attempt {
		return t.known.until
	}
	if r.Ended <= 0 {
		return t.now
	}
	last := job.Setback{
		Attempt: r.Attempt, Handovers: r.Handovers, TimeLeft: job.Unlimited, MaxPause: job.Unlimited,
		Advice: job.Advice{Pause: max(time.Duration(r.After)*time.Millisecond, 0)}, Deaths: r.Deaths,
	}
	whole := t.policy.FollowUp(last).Pause
	nowMilli := int64(t.wall) / int64(time.Millisecond)
	waited := time.Duration(max(nowMilli-r.Ended, 0)) * time.Millisecond // the last leader's clock may be ahead
	return t.now.Add(max(whole-waited, 0))
}

var errRequestInterrupted = errors.New("the requested run was interrupted: it was cancelled, or its process died")

func (q *requests) isRunning() bool { return q.current.ID != 0 }
func (q *requests) isWriting() bool { return q.amend != nil }

// claim starts an attempt of the oldest open request, unless that is in its back-off. It adopts an
// attempt that an earlier leader has left without a result.
func (q *requests) claim(ctx actor.Context) {
	token := q.term.Token()
	t := claimTime{q.retryPolicy(), q.backoff, ctx.Now(), q.wallNow(ctx) + q.offsetToWall(ctx)}
	q.claiming, q.claimed = true, t
	q.write(ctx, func(c *job.Control) {
		switch r := c.FirstOpen(); {
		case r == nil, r.Token == token: // there is none, or this term has claimed it already
		case r.State == job.RequestStarted:
			r.Token, r.Adopted = token, true
		case t.now.Before(t.backoffEnd(*r)): // it has to wait
		default:
			r.State, r.Token, r.Attempt = job.RequestStarted, token, r.Attempt+1
			if r.Attempt == 1 || r.Began == 0 {
				r.Began = (int64(t.wall)-1)/int64(time.Second) + 1 // in seconds, rounded up
			}
		}
	})
}

// awaitBackoff returns the end of the back-off for which the last claim has left r alone.
func (q *requests) awaitBackoff(r job.Request) actor.Instant {
	q.backoff = backoff{r.ID, r.Attempt, q.claimed.backoffEnd(r)}
	return q.backoff.until
}

// began returns when the first attempt of r began, rounded up to a second, or zero.
func began(r job.Request) Moment { return Moment(r.Began) * Moment(time.Second) }

// timeLeft returns how long a retry of r may still start.
func (q *requests) timeLeft(ctx actor.Context, r job.Request) time.Duration {
	if r.Began == 0 {
		return job.Unlimited
	}
	return q.Plan.timeLeft(q.Plan.RetryWithin, q.since(ctx, began(r)))
}

// isLate reports whether it is too late to start the attempt that was claimed.
func (q *requests) isLate(ctx actor.Context, r job.Request) bool {
	return r.Attempt > 1 && q.timeLeft(ctx, r) < 0
}

// begin says that the run of a claimed attempt starts.
func (q *requests) begin(r job.Request) {
	q.current, q.own = r, q.own.With(r)
	q.Sink(observe.RunRequested{
		Name: q.Name, Token: q.term.Token(), By: r.By, Request: r.ID, Tick: r.Tick, Attempt: r.Attempt,
	})
}

// end says that the run has returned, and returns its request.
func (q *requests) end(ctx actor.Context) job.Request {
	r := q.current
	r.Deaths.InRow = 0
	q.current = job.Request{}
	q.survivor = q.survived(ctx, attemptID{r.ID, r.Attempt})
	return r
}

// giveBack takes back a claim whose run has not begun.
func (q *requests) giveBack(ctx actor.Context, r job.Request) {
	r.State, r.Attempt = job.RequestAccepted, r.Attempt-1
	q.settle(ctx, outcome{request: r})
}

// drop ends a request whose claimed attempt is late. If a pause is the reason, it counts as cancelled.
func (q *requests) drop(ctx actor.Context, r job.Request, paused bool) {
	r.Attempt, r.Token = r.Attempt-1, 0
	if paused {
		r.Cancel()
		q.Sink(observe.PausedTickSkipped{Name: q.Name, Token: q.term.Token(), Tick: r.Tick})
		q.settle(ctx, outcome{request: r})
		return
	}
	o := outcome{request: r, next: job.Decision{Step: job.GiveUpLate}}
	o.request.State = job.RequestFailed
	if r.Ended == 0 { // handovers have stopped all attempts
		o.failure = failure{text: "the requested run was given up after a handover had stopped it", tick: Moment(r.Tick)}
		o.request.Error, o.request.Ended = o.failure.text, q.unixMilli(ctx)
	}
	q.settle(ctx, o)
}

func (q *requests) succeeded(ctx actor.Context, r job.Request) {
	r.State, r.Error, r.Code, r.Ended = job.RequestSucceeded, "", 0, q.unixMilli(ctx)
	r.After = 0
	q.settle(ctx, outcome{request: r})
}

// stopped leaves a request to the next leader, after a handover has stopped its run.
func (q *requests) stopped(ctx actor.Context, r job.Request) {
	r.State, r.Handovers = job.RequestAccepted, r.Handovers+1
	q.settle(ctx, outcome{request: r})
}

// interrupted ends an attempt that the process with the label by has left without a result.
func (q *requests) interrupted(ctx actor.Context, r job.Request, by string, why error) {
	o := q.decide(ctx, r, why)
	o.failure = failure{o.request.Error, by, Moment(r.Tick)}
	q.settle(ctx, o)
}

// failed ends an attempt whose run has returned err.
func (q *requests) failed(ctx actor.Context, r job.Request, err error) {
	o := q.decide(ctx, r, err)
	o.failedHere = true
	q.settle(ctx, o)
}

// decide returns the outcome of an attempt without success, and begins the back-off of a retry.
func (q *requests) decide(ctx actor.Context, r job.Request, err error) outcome {
	advice := job.AdviceOf(err)
	next := q.retryPolicy().FollowUp(job.Setback{
		Attempt: r.Attempt, Handovers: r.Handovers, TimeLeft: q.timeLeft(ctx, r), MaxPause: job.Unlimited, Advice: advice,
		Deaths: r.Deaths,
	})
	r.After = 0
	r.State, r.Error, r.Code, r.Ended = job.RequestFailed, job.ErrorText(err), job.ExitCode(err), q.unixMilli(ctx)
	if next.Step == job.Retry {
		r.State, q.backoff = job.RequestAccepted, backoff{r.ID, r.Attempt, ctx.Now().Add(next.Pause)}
		r.After = advice.Pause.Milliseconds()
	}
	return outcome{request: r, next: next}
}

// unixMilli returns the wall clock, or 0 for a plan that does not read it.
func (q *requests) unixMilli(ctx actor.Context) int64 {
	if !q.Plan.usesWallClock() {
		return 0
	}
	return int64(q.wallNow(ctx)) / int64(time.Millisecond)
}

// settle replaces the attempt that this term has claimed.
func (q *requests) settle(ctx actor.Context, o outcome) {
	token := q.term.Token()
	q.claiming, q.outcome, q.own = false, o, q.own.With(o.request)
	q.write(ctx, func(c *job.Control) { c.Settle(o.request, token) })
}

func (q *requests) write(ctx actor.Context, change job.Change) {
	name, own := job.ControlName(q.Name), q.own
	amend := notestore.NewAmend(q.noteConfig(ctx, name), job.Change(func(c *job.Control) {
		own.Restore(c)
		change(c)
	}))
	q.amend, q.failures, q.safeSince = ctx.Spawn("amend "+name, amend), 0, ctx.Now()+1
}

// mayBeLost reports whether the store may have lost an attempt since the last write.
func (q *requests) mayBeLost() bool {
	at := q.Loss().At
	return !q.own.IsEmpty() && at != 0 && at >= q.safeSince
}

func (q *requests) awaits(m notestore.Amended) bool { return m.From == q.amend }

// confirmed ends the write, and reports whether it was a claim.
func (q *requests) confirmed() (claimed bool) {
	q.amend = nil
	return q.claiming
}

// close ends the write that is under way, and ignores its answer.
func (q *requests) close(ctx actor.Context) { closeNote(ctx, &q.amend) }

// maxClaimFailures is how often a handover tries to finish a claim. No run depends on that write.
const maxClaimFailures = 3

// givesUpClaim counts a write that has failed during a handover, and reports whether it was the
// last try for a claim.
func (q *requests) givesUpClaim() bool {
	q.failures++
	return q.claiming && q.failures == maxClaimFailures
}
