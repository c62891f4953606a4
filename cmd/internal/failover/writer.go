package failover

import (
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/operator"
)

// writer changes notes in the background, each under its own lease, and in any session. A change
// waits for a moment, so that the start and the result of a short run take one write.
//
// Invariant: the writes of a note are applied in order, and repeated until the store confirms them.
// A note with writes is in exactly one of waiting, ready and underWay.
type writer struct {
	env      notestore.Env
	known    notes               // the newest that the store has shown
	backlogs map[string]*backlog // by lease
	waiting  []*backlog          // for the timer
	ready    []*backlog          // for a place in underWay
	underWay map[actor.Ref]*backlog
	timer    actor.Timer
	failures int // in a row
}

// A write is one change of a note. Only edit is required.
type write struct {
	edit    notestore.Edit
	control string                      // the job, if edit is a [job.Change] of its control that must be announced
	done    func(actor.Context, string) // receives the text that the store has confirmed
	wanted  func() bool                 // false withdraws the write
}

// A backlog has the writes of one note that the store has not confirmed.
type backlog struct {
	lease   string
	writes  []write
	sent    int  // the number of those that are under way
	flushed bool // the others must not wait for the timer
}

type flushWrites struct{}

const (
	// maxWrites limits the notes under way, so that a claim does not queue behind thousands of them.
	maxWrites = 128
	// failuresToReport is the number of failures in a row that are more than a short outage.
	failuresToReport = 3
)

func newWriter(env notestore.Env) *writer {
	return &writer{env: env, known: notes{}, backlogs: map[string]*backlog{}, underWay: map[actor.Ref]*backlog{}}
}

func (w *writer) isIdle() bool { return len(w.backlogs) == 0 }

func (w *writer) isWriting(lease string) bool { return w.backlogs[lease] != nil }

// learn takes a note that was read, and returns the text that it will have after the writes.
func (w *writer) learn(lease string, note backend.Note) string {
	switch {
	case note.Text == "":
		w.forget(lease)
	case note.Version >= w.known[lease].Version:
		w.known[lease] = note
	}
	return w.expected(lease)
}

// expected returns the text that a note will have after the writes.
func (w *writer) expected(lease string) string {
	text := w.known[lease].Text
	if b := w.backlogs[lease]; b != nil {
		text, _ = combine(b.writes).Apply(text)
	}
	return text
}

func (w *writer) forget(lease string) { delete(w.known, lease) }

func (w *writer) forgetAll() { clear(w.known) }

func (w *writer) add(ctx actor.Context, lease string, change write) {
	b := w.backlogs[lease]
	if b == nil {
		b = &backlog{lease: lease}
		w.backlogs[lease] = b
		w.postpone(ctx, b)
	}
	b.writes = append(b.writes, change)
}

func (w *writer) postpone(ctx actor.Context, b *backlog) {
	w.waiting = append(w.waiting, b)
	if w.timer == nil {
		w.timer = ctx.After(retryPause(w.env), flushWrites{})
	}
}

// flush ends the wait of all writes.
func (w *writer) flush(ctx actor.Context) {
	stopTimer(&w.timer)
	for _, b := range w.underWay {
		b.flushed = len(b.writes) > b.sent
	}
	w.ready, w.waiting = append(w.ready, w.waiting...), nil
	w.send(ctx)
}

func (w *writer) send(ctx actor.Context) {
	for len(w.ready) > 0 && len(w.underWay) < maxWrites {
		b := w.ready[0]
		w.ready = w.ready[1:]
		b.writes = slices.DeleteFunc(b.writes, func(c write) bool { return c.wanted != nil && !c.wanted() })
		if b.sent = len(b.writes); b.sent == 0 {
			delete(w.backlogs, b.lease)
			continue
		}
		edit := combine(b.writes)
		note := notestore.NoteConfig{Env: w.env, Name: b.lease, Known: w.known[b.lease], ReplyTo: ctx.Self()}
		if _, isControl := edit.(job.Change); isControl && w.env.View().Loss.At != 0 {
			note.Known = backend.Note{} // a version from before the loss would replace what operators have written since
		}
		amend := notestore.NewAmend(note, edit)
		if i := slices.IndexFunc(b.writes, func(c write) bool { return c.control != "" }); i >= 0 {
			amend = operator.NewRequest(w.env, b.writes[i].control, edit.(job.Change), ctx.Self())
		}
		w.underWay[ctx.Spawn("amend "+b.lease, amend)] = b
	}
}

// amended takes the answer to a write. It returns the lease if a failure should be reported.
func (w *writer) amended(ctx actor.Context, m notestore.Amended) (failing string) {
	b := w.underWay[m.From]
	if b == nil {
		return ""
	}
	delete(w.underWay, m.From)
	defer w.send(ctx)
	if m.Err != nil {
		ctx.Send(m.From, notestore.Close{})
		w.postpone(ctx, b)
		if w.failures++; w.failures == failuresToReport {
			return b.lease
		}
		return ""
	}
	w.failures, w.known[b.lease] = 0, backend.Note{Version: m.Version, Text: m.Text}
	written := b.writes[:b.sent]
	if b.writes = b.writes[b.sent:]; len(b.writes) > 0 {
		w.postpone(ctx, b)
	} else {
		delete(w.backlogs, b.lease)
	}
	if b.flushed {
		b.flushed = false
		w.flush(ctx)
	}
	for _, change := range written {
		if change.done != nil {
			change.done(ctx, m.Text)
		}
	}
	return ""
}
