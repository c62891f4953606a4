package schedule

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// requests writes the attempts of requested runs to the job's control. They are not in the [Record],
// which older versions rewrite without the fields that they do not know.
//
// Invariant: an attempt is claimed with the term's token before it begins, so no later leader repeats
// it unknowingly. Its result replaces only a claim with that token.
type requests struct {
	*env
	current  job.Request // the one that runs, or zero
	amend    actor.Ref   // writes the control, or nil
	claiming bool        // amend starts an attempt; otherwise it ends one
	failures int         // of amend, since the handover began
}

var errRequestInterrupted = errors.New("the requested run was interrupted: it was cancelled, or its process died")

func (q *requests) isRunning() bool { return q.current.ID != 0 }
func (q *requests) isWriting() bool { return q.amend != nil }

// claim starts an attempt of the oldest open request. It adopts an attempt that an earlier leader has
// left without a result.
func (q *requests) claim(ctx actor.Context) {
	token := q.term.Token()
	q.claiming = true
	q.write(ctx, func(c *job.Control) {
		switch r := c.FirstOpen(); {
		case r == nil, r.Token == token:
		case r.State == job.RequestStarted:
			r.Token, r.Adopted = token, true
		default:
			r.State, r.Token, r.Attempt = job.RequestStarted, token, r.Attempt+1
		}
	})
}

// begin says that the run of a claimed attempt starts.
func (q *requests) begin(r job.Request) {
	q.current = r
	q.Sink(observe.RunRequested{
		Name: q.Name, Token: q.term.Token(), By: r.By, Request: r.ID, Tick: r.Tick, Attempt: r.Attempt,
	})
}

// end says that the run has returned, and returns its request.
func (q *requests) end() job.Request {
	r := q.current
	q.current = job.Request{}
	return r
}

// giveBack takes back a claim whose run has not begun.
func (q *requests) giveBack(ctx actor.Context, r job.Request) {
	r.State, r.Attempt = job.RequestAccepted, r.Attempt-1
	q.settle(ctx, r)
}

func (q *requests) succeeded(ctx actor.Context, r job.Request) {
	r.State, r.Error, r.Code, r.Ended = job.RequestSucceeded, "", 0, q.unixMilli(ctx)
	q.settle(ctx, r)
}

// stopped leaves a request to the next leader, after a handover has stopped its run.
func (q *requests) stopped(ctx actor.Context, r job.Request) {
	r.State, r.Handovers = job.RequestAccepted, r.Handovers+1
	q.settle(ctx, r)
}

// failed ends an attempt without success, and returns what follows.
func (q *requests) failed(ctx actor.Context, r job.Request, err error) decision {
	next := followUp(q.Plan.Options, setback{
		attempt: r.Attempt, handovers: r.Handovers, timeLeft: unlimited, maxPause: unlimited,
	})
	q.announce(next, Moment(r.Tick), r.Attempt)
	r.State, r.Error, r.Code, r.Ended = job.RequestFailed, job.ErrorText(err), job.ExitCode(err), q.unixMilli(ctx)
	if next.step == retry {
		r.State = job.RequestAccepted
	}
	q.settle(ctx, r)
	return next
}

// unixMilli returns the wall clock, or 0 for a plan that does not read it.
func (q *requests) unixMilli(ctx actor.Context) int64 {
	if !q.Plan.usesWallClock() {
		return 0
	}
	return int64(q.wallNow(ctx)) / int64(time.Millisecond)
}

// settle replaces the attempt that this term has claimed.
func (q *requests) settle(ctx actor.Context, r job.Request) {
	token := q.term.Token()
	r.Token, r.Adopted = 0, false
	q.claiming = false
	q.write(ctx, func(c *job.Control) {
		if claimed := c.Find(r.ID); claimed != nil && claimed.Token == token {
			*claimed = r
		}
	})
}

func (q *requests) write(ctx actor.Context, change job.Change) {
	name := job.ControlName(q.Name)
	q.amend, q.failures = ctx.Spawn("amend "+name, job.NewAmend(q.noteConfig(ctx, name), change)), 0
}

func (q *requests) awaits(m job.Amended) bool { return m.From == q.amend }

// confirmed ends the write, after which the control has this text. It returns the oldest open
// request or nil, and whether the write was a claim.
func (q *requests) confirmed(text string) (open *job.Request, claimed bool) {
	q.amend = nil
	control := job.ParseControl(text)
	return control.FirstOpen(), q.claiming
}

// close ends the write that is under way, and ignores its answer.
func (q *requests) close(ctx actor.Context) { closeNote(ctx, &q.amend) }
