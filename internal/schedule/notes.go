package schedule

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
)

// A durable schedule keeps two notes at the store: its [Record], and its last tick (notes_tick.go).
// Each is a [notestore.Note], which calls the store through the client's batcher and repeats a call
// that has failed. Whoever begins an update names the step that follows its confirmation:
//
//	s.saveRecord(ctx, s.writeTick)
//
// If the term is handed over meanwhile, leave takes the place of that step.

// A step continues the work of the schedule.
type step func(ctx actor.Context)

// storedNote is a note of the current term, with the step that waits for it.
type storedNote struct {
	*notestore.Note      // nil between terms, and unless the plan is durable
	then            step // nil if no step waits
}

func (n *storedNote) isOpen() bool    { return n.Note != nil }
func (n *storedNote) isAwaited() bool { return n.then != nil }

// update replaces the update that is under way, and the step that has waited for it.
func (n *storedNote) update(ctx actor.Context, u notestore.Update, then step) {
	n.then = then
	n.Update(ctx, u)
}

// takeStep returns the step that has waited.
func (n *storedNote) takeStep() step {
	then := n.then
	n.then = nil
	return then
}

// close does not wait for a call that is under way: the next leader finds out what was written.
func (n *storedNote) close(ctx actor.Context) {
	if n.isOpen() {
		n.Close(ctx)
	}
	*n = storedNote{}
}

// recordNote is the note of the [Record]. It has a lease of its own, which the term locks first.
type recordNote struct {
	storedNote
	isLoading bool // the record of the last leader has not arrived yet
	hasResult bool // the update that a step waits for has the end of an attempt
}

func (n *recordNote) update(ctx actor.Context, u notestore.Update, then step) {
	n.isLoading, n.hasResult = false, false
	n.storedNote.update(ctx, u, then)
}

func (s *schedule) openNotes(ctx actor.Context) {
	s.recordNote.Note = s.openNote(ctx, job.RunsName(s.Name), &s.recordNote.storedNote)
	tick := s.noteConfig(ctx, s.Name)
	tick.SoleWriter = true
	s.tickNote.Note = notestore.Open(ctx, tick, s.newID, s.tickAnswered)
}

// openNote opens the note of a different lease than that of the term, for n.
func (s *schedule) openNote(ctx actor.Context, name string, n *storedNote) *notestore.Note {
	onResult := func(ctx actor.Context, r notestore.Result) { s.recordAnswered(ctx, n, r) }
	return notestore.Open(ctx, s.noteConfig(ctx, name), s.newID, onResult)
}

func (s *schedule) newID() uint64 {
	s.lastID++
	return s.lastID
}

func (s *schedule) closeNotes(ctx actor.Context) {
	s.tickNote.close(ctx)
	s.recordNote.close(ctx)
	s.movedCheckpoint.close(ctx)
	s.tickNote.isReverting, s.recordNote.isLoading = false, false
}

// passToNotes lets each note look at a message that may be for it.
func (s *schedule) passToNotes(ctx actor.Context, msg actor.Message) {
	for _, n := range [...]*storedNote{&s.recordNote.storedNote, &s.tickNote.storedNote, &s.movedCheckpoint} {
		if n.isOpen() {
			n.Receive(ctx, msg)
		}
	}
}

func (s *schedule) awaitsNote() bool {
	return s.recordNote.isAwaited() || s.tickNote.isAwaited() || s.movedCheckpoint.isAwaited()
}

// saveRecord writes the record. A schedule that is not durable continues immediately, and leaves
// the write to its reporter.
func (s *schedule) saveRecord(ctx actor.Context, then step) {
	if s.recordNote.isOpen() {
		s.recordNote.update(ctx, notestore.Update{Edit: notestore.Replace(s.attempts.record.text())}, then)
	} else if then != nil {
		s.continueWith(ctx, then)
	}
}

// saveRecordAside writes the record of a durable schedule during a run, which does not wait for it.
func (s *schedule) saveRecordAside(ctx actor.Context) { s.saveRecord(ctx, nil) }

// saveResult writes the record at the end of an attempt. A handover waits for this write, because
// the next leader would repeat a run without a result.
func (s *schedule) saveResult(ctx actor.Context) {
	s.saveRecord(ctx, s.resultSaved)
	s.recordNote.hasResult = true
}

func (s *schedule) awaitsResult() bool { return s.recordNote.isAwaited() && s.recordNote.hasResult }

func (s *schedule) recordAnswered(ctx actor.Context, n *storedNote, r notestore.Result) {
	switch {
	case !n.isAwaited():
	case r.Err != nil:
		s.reportNoteFailure(r.Err)
		s.writeFailed(ctx)
	default:
		s.continueWith(ctx, n.takeStep())
	}
}

// continueWith takes the next step, unless a handover has begun. The steps that remove a stopped job
// are part of its handover.
func (s *schedule) continueWith(ctx actor.Context, then step) {
	if s.isLeaving() && !s.removal.isUnderWay() {
		s.leave(ctx)
	} else {
		then(ctx)
	}
}
