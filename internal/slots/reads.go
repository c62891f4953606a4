package slots

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

// reads is the state of the reads of holders, of which at most one is under way.
type reads struct {
	id     uint64 // of the read that is under way, or 0
	sentAt actor.Instant
	due    bool // something has changed since the last read was sent
	timer  actor.Timer
	pauses int // that have begun in a row; each is twice as long
}

// readTimeUp is the message of the timer of [reads].
type readTimeUp struct{}

func (r *resource) read(ctx actor.Context, names []string) {
	stopTimer(&r.reads.timer)
	r.reads.id, r.reads.sentAt, r.reads.due = r.newID(), ctx.Now(), false
	ctx.Send(r.Session, actor.NewRequest(session.Inspect{Names: names}, r.address(ctx, r.reads.id)))
}

func (r *resource) readAnswered(ctx actor.Context, answer actor.Message) {
	id := r.reads.id
	r.reads.id = 0
	switch m, ok := answer.(*backend.InspectAnswer); {
	case !ok:
		r.failed(ctx, &session.ClosedError{})
	case m.Err != nil:
		r.failed(ctx, m.Err)
	default:
		r.protocol.found(ctx, id, m.Holders)
	}
}

func (r *resource) readAfter(ctx actor.Context, d time.Duration) {
	stopTimer(&r.reads.timer)
	r.reads.timer = ctx.After(min(d, r.longestPause()), envelope{key: r.key, msg: readTimeUp{}})
}

// readAtExpiry plans a read for a client that watches a holder. It hears of a release, but not of an
// expiry.
func (r *resource) readAtExpiry(ctx actor.Context, h backend.Holder) {
	r.readAfter(ctx, max(h.Remaining, r.Params.MinBackoff))
}

// planRead makes sure that a read is under way or planned. The function send calls read.
func (r *resource) planRead(ctx actor.Context, send func(actor.Context)) {
	switch {
	case r.reads.id != 0:
	case r.reads.due:
		send(ctx)
	case r.reads.timer == nil:
		r.readAfter(ctx, r.Params.Pause(r.reads.pauses))
		r.reads.pauses++
	}
}

// stopReads drops the read that is under way or planned.
func (r *resource) stopReads() {
	stopTimer(&r.reads.timer)
	r.reads = reads{}
}
