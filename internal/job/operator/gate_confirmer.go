package operator

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
)

// confirmer writes a leader's answers into the control of its job, during one term.
//
// Invariant: at most one write is under way. It is repeated until it succeeds or the term ends.
type confirmer struct {
	stored     job.Confirmation // the value at the store
	unanswered bool             // the control has a request for which no write has begun
	amend      actor.Ref        // makes the write, or nil
	writing    job.Confirmation // the value that amend writes
	failures   int              // of amend
}

// leaderAnswer is what a leader says to all requests in its control.
type leaderAnswer struct {
	token  uint64
	now    int64 // in milliseconds since 1970
	pauses job.Confirmation
	runs   job.RequestState // for each new request

	// These are for [job.LineEdit.CarryOver].
	name     string
	edit     job.LineEdit
	replaced []job.Control
}

func (a leaderAnswer) addTo(c *job.Control) {
	a.edit.CarryOver(a.name, c, a.replaced, a.now)
	c.Confirmed = a.pauses
	if c.StepDown.AppliesTo(a.token, a.now) {
		c.StepDown.Obeyed = a.token
	}
	for i := range c.Runs {
		if c.Runs[i].State == job.RequestNew {
			c.Runs[i].State = a.runs
		}
	}
}

func (c *confirmer) isWriting() bool { return c.amend != nil }

// mustWrite reports whether the store lacks an answer of a leader that obeys these pauses.
func (c *confirmer) mustWrite(pauses job.Confirmation) bool {
	return c.unanswered || pauses != c.stored
}

// write begins to store an answer. The actor receives [notestore.Amended] for each attempt.
func (c *confirmer) write(ctx actor.Context, control notestore.NoteConfig, a leaderAnswer) {
	control.CheckGuard, control.Retry, control.ReplyTo = true, true, ctx.Self()
	c.unanswered, c.writing, c.failures = false, a.pauses, 0
	c.amend = ctx.Spawn("amend "+control.Name, notestore.NewAmend(control, job.Change(a.addTo)))
}

// written is called when the store has confirmed the write.
func (c *confirmer) written() { c.amend, c.stored = nil, c.writing }

// close abandons the write that is under way, if any.
func (c *confirmer) close(ctx actor.Context) {
	if c.amend != nil {
		ctx.Send(c.amend, notestore.Close{})
	}
}
