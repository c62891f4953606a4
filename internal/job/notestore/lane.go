package notestore

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/batchsize"
)

// lane has the requests of one direction, reads or writes, that wait for a call.
//
// Invariant: queue is in the order of arrival. Unless it is empty, a flush is planned or a call is
// under way, whose end plans one.
type lane struct {
	queue []queued
	limit batchsize.Limit
	calls int         // under way
	timer actor.Timer // for flushLane; nil if none runs
	held  bool        // that timer waits for maxHold
}

type flushLane struct{ lane *lane }

// maxHold is how long requests wait for the last call, to share the next one.
const maxHold = 2 * time.Millisecond

// planFlush flushes after the messages in the mailbox, or with hold, when the last call is slow.
func (l *lane) planFlush(ctx actor.Context, hold bool) {
	wait := time.Duration(0)
	if hold {
		wait = maxHold
	}
	l.held, l.timer = hold, ctx.After(wait, flushLane{l})
}

// callEnded lets the requests go that have waited for a call.
func (l *lane) callEnded(ctx actor.Context) {
	if l.timer != nil && l.held {
		l.timer.Stop()
		l.timer = nil
	}
	if l.timer == nil && len(l.queue) > 0 {
		l.planFlush(ctx, false)
	}
}

// drop removes the first n requests.
func (l *lane) drop(n int) {
	l.queue = l.queue[n:]
	if len(l.queue) == 0 {
		l.queue = nil // frees the buffer
	}
}

// failOlder ends the requests that have waited for age or longer, behind a call that has failed.
func (l *lane) failOlder(ctx actor.Context, age time.Duration, cause error) {
	if errors.Is(cause, backend.ErrExpired) || errors.Is(cause, backend.ErrNoExtendedNotes) {
		return // the store works, and the next request may have a different answer
	}
	n, now := 0, ctx.Now()
	for ; n < len(l.queue) && now.Sub(l.queue[n].since) >= age; n++ {
		l.queue[n].fail(ctx, cause)
	}
	l.drop(n)
}

// queued is a request that has no answer yet. Exactly one of the pointers is set.
type queued struct {
	since  actor.Instant
	note   *backend.NoteRequest
	read   *backend.ReadNotesRequest
	writes *backend.WriteNotesRequest
}

// content returns the writes of a request that is not a read.
func (q queued) content() (session string, writes []backend.NoteWrite) {
	if q.note != nil {
		return q.note.Session, []backend.NoteWrite{{Lease: q.note.Lease, Note: q.note.Note}}
	}
	return q.writes.Session, q.writes.Writes
}

func (q queued) fail(ctx actor.Context, err error) {
	switch {
	case q.note != nil:
		ctx.Send(q.note.ReplyTo, &backend.NoteAnswer{ID: q.note.ID, Err: err})
	case q.writes != nil:
		ctx.Send(q.writes.ReplyTo, &backend.WriteNotesAnswer{ID: q.writes.ID, Err: err})
	default:
		ctx.Send(q.read.ReplyTo, &backend.ReadNotesAnswer{ID: q.read.ID, Err: err})
	}
}
