package slots

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

const (
	// FirstSpan is the number of slots of a read-write lock whose queue has no note.
	FirstSpan = 16
	// spanPrefix and the number of slots are the stored format of that note.
	spanPrefix = "limit "
	// spanMemory is how long readers use a greater number without reading it again.
	spanMemory = time.Minute
)

// span is the number of slots that readers may use, and that a writer has to read. Kubernetes, NATS
// and S3 need a request for each, so readers raise it only as they need.
//
// Only the holder of the queue reads or writes the note, and the number never falls. So a writer knows
// it exactly, and a reader knows a lower bound.
type span struct {
	slots   int
	version uint64 // of the note
	session string // that has read it

	callID uint64       // of the call that is under way, or 0
	offer  backend.Note // what it writes; version 0 only reads
	timer  actor.Timer  // repeats the call if it fails or gets no answer
}

// spanTimeUp is the message of the timer of [span].
type spanTimeUp struct{}

// doubled returns the note with twice the slots. The store keeps its own if that is newer.
func (s *span) doubled() backend.Note {
	return backend.Note{Version: s.version + 1, Text: spanPrefix + strconv.Itoa(min(2*s.slots, MaxSlots))}
}

// covers reports whether writers read this slot of a session. A store that has lost an earlier
// session may have lost the note too.
func (s *span) covers(slot int, session string) bool {
	return slot < FirstSpan || slot < s.slots && session == s.session
}

func (s *span) forget() { s.slots, s.version = FirstSpan, 0 }

func (s *span) cancel() {
	s.callID = 0
	stopTimer(&s.timer)
}

// measure offers a note, and reads the one that the store has then.
func (r *rwlock) measure(ctx actor.Context, offer backend.Note) {
	r.apply(ctx, NeedSpan)
	r.span.offer = offer
	r.sendSpanCall(ctx)
}

func (r *rwlock) sendSpanCall(ctx actor.Context) {
	s, queue := &r.span, r.queue.term
	s.callID = r.newID()
	ctx.Send(r.Store, &backend.NoteRequest{
		Call:    backend.Call{ID: s.callID, ReplyTo: r.address(ctx, s.callID), Timeout: r.Params.RenewInterval},
		Session: queue.Session(), Lease: backend.Lease{Name: queue.Name(), Token: queue.Token()}, Note: s.offer,
	})
	r.repeatSpanCall(ctx, r.Params.RenewInterval)
}

func (r *rwlock) repeatSpanCall(ctx actor.Context, after time.Duration) {
	stopTimer(&r.span.timer)
	r.span.timer = ctx.After(after, envelope{key: r.key, id: r.span.callID, msg: spanTimeUp{}})
}

func (r *rwlock) measured(ctx actor.Context, m *backend.NoteAnswer) {
	switch {
	case m.ID != r.span.callID:
	case errors.Is(m.Err, backend.ErrNoNotes):
		r.useSpan(ctx, MaxSlots, 0)
	case m.Err != nil:
		r.repeatSpanCall(ctx, min(r.Params.Pause(r.reads.pauses), r.longestPause()))
		r.reads.pauses++
		r.failed(ctx, m.Err)
	case !m.Held:
		r.endTurn(ctx, nil)
	case m.Note.Version == 0:
		r.useSpan(ctx, FirstSpan, 0)
	default:
		n, _ := strconv.Atoi(strings.TrimPrefix(m.Note.Text, spanPrefix))
		if n < FirstSpan { // an invalid note must not hide a reader
			job.WarnUnreadable(r.Sink, r.names.Queue())
			n = MaxSlots
		}
		r.useSpan(ctx, min(n, MaxSlots), m.Note.Version)
	}
}

// useSpan continues the turn with this number of slots.
func (r *rwlock) useSpan(ctx actor.Context, slots int, version uint64) {
	r.span.cancel()
	r.span = span{slots: slots, version: version, session: r.queue.term.Session()}
	if slots > FirstSpan {
		r.remember(ctx, spanMemory)
	}
	if r.kind == Write {
		r.findReaders(ctx)
	} else {
		r.reserve(ctx)
	}
}
