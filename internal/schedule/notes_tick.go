package schedule

import (
	"errors"
	"fmt"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/term"
)

// Without retries, no tick begins twice. Suppose that the store has confirmed the tick t. Later
// notes of that leader have greater versions and ticks from t on, because a revert restores the
// last confirmed tick. A later leader reads while it owns the lease, when the store refuses all
// earlier tokens. It therefore reads t or a later tick, and runs only ticks after that. This
// assumes that the store keeps its data, and that clocks stay within aheadLimit.
//
// The simulator checks this with wall clocks up to 40 seconds apart.
//
// The tick cannot serve as the version, because a handover reverts a tick whose run has not begun.
// The first leader writes a note immediately, so that the first tick survives its death.

// tickNote is the note of a durable schedule's own name. It has the last tick that needs no run any
// more. It is written before the run begins, so that no later leader runs the tick again.
type tickNote struct {
	storedNote
	kept        Moment // the tick in the last note that the store has confirmed
	previous    Moment // kept, before that note
	isReverting bool   // kept is being restored
}

func (n *tickNote) write(ctx actor.Context, tick Moment, then step) {
	n.update(ctx, notestore.Update{Edit: notestore.Replace(job.TickText(int64(tick)))}, then)
}

// revert undoes the write that is under way, once.
func (n *tickNote) revert(ctx actor.Context, then step) {
	if !n.isReverting {
		n.isReverting = true
		n.write(ctx, n.kept, then)
	}
}

// unconfirm lets revert undo the last confirmed write too. The run of its tick must not have begun.
func (n *tickNote) unconfirm() { n.kept = n.previous }

// forget abandons the call that is under way, or its retry.
func (n *tickNote) forget() {
	n.Forget()
	n.then, n.isReverting = nil, false
}

// moveTick writes a tick that gets no run now, so that no later leader makes up for it.
func (s *schedule) moveTick(ctx actor.Context, tick Moment) {
	s.tickNote.write(ctx, tick, s.continueFromTick)
}

func (s *schedule) tickAnswered(ctx actor.Context, r notestore.Result) {
	n := &s.tickNote
	if s.mustMoveCheckpoint(r.Text) {
		n.forget()
		s.moveCheckpoint(ctx, r.Text)
		return
	}
	// If the term has ended, the election is about to cancel the task and say why. If only the store
	// denies the lease, the answer came from another server, or the store had older data for a while.
	_, hasEnded := errors.AsType[*term.EndedError](r.Err)
	if r.Err != nil && !hasEnded && !errors.Is(r.Err, notestore.ErrNotHeld) {
		s.reportNoteFailure(r.Err)
	}
	tick, isTick := job.ParseTick(r.Text)
	if r.Err == nil && isTick {
		n.previous, n.kept = n.kept, Moment(tick)
	}
	switch {
	case s.isLeaving():
		s.leave(ctx) // there is no time to retry a revert or a deletion
		return
	case r.Err != nil:
		return // the note retries
	case isTick:
		s.timetable.continueAfter(Moment(tick))
	case r.Text != "":
		ctx.Report(fmt.Errorf("simba: replacing the note %.64q of %q: it is not the note of a schedule", r.Text, s.Name))
	}
	n.takeStep()(ctx)
}

// mustMoveCheckpoint reports whether the note has a checkpoint from before the job was a durable
// schedule. The first tick would overwrite it, and the job would start again from nothing.
func (s *schedule) mustMoveCheckpoint(text string) bool {
	return job.IsCheckpoint(text) && len(text) <= backend.MaxNote && s.machine.State() == Waiting
}

// moveCheckpoint copies that checkpoint to the note where a durable schedule keeps it.
func (s *schedule) moveCheckpoint(ctx actor.Context, text string) {
	s.timetable.fresh = true
	n := &s.movedCheckpoint
	n.Note = s.openNote(ctx, job.CheckpointName(s.Name), n)
	n.update(ctx, notestore.Update{Edit: notestore.Replace(text)}, func(ctx actor.Context) {
		n.close(ctx)
		s.findWork(ctx)
	})
}
