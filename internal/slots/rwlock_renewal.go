package slots

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/term"
)

// A writer finds a slot beyond the first ones only through the note of the queue, so that note must
// outlive the readers on such a slot (R66b). Only the holder of the queue can renew it:
//
//   - The readers' client takes a turn in the queue when half of the lifetime is over.
//   - A writer that waits for readers keeps the queue, so it renews the note at each check. The
//     readers' client learns of that from a read, which needs no lease.
//   - If neither succeeds, the read locks end before the note does.

// checkInterval is the time between two checks of the note's lifetime.
const checkInterval = time.Hour

// renewal is the state of those checks.
type renewal struct {
	timer  actor.Timer // runs while the client depends on a note with a lifetime
	readID uint64      // of the last read of the note
	readAt actor.Instant
}

// checkTimeUp is the message of the timer of [renewal].
type checkTimeUp struct{}

// slotNumber returns the number of the client's slot, or -1.
func (r *rwlock) slotNumber() int {
	if r.slot == nil {
		return -1
	}
	l, _ := ParseName(r.slot.name)
	return l.Slot
}

// readersNeedNote reports whether callers hold the read lock on a slot beyond the first ones.
func (r *rwlock) readersNeedNote() bool {
	return r.slotNumber() >= FirstSpan && r.slot.users.Len() > 0
}

func (r *rwlock) needsRenewal(ctx actor.Context) bool {
	return r.readersNeedNote() && !r.span.isFresh(ctx.Now())
}

// planCheck starts or stops the timer.
func (r *rwlock) planCheck(ctx actor.Context) {
	writerKeepsNote := r.is(Draining) && r.span.until > ctx.Now()
	switch {
	case r.span.until == forever, !r.readersNeedNote() && !writerKeepsNote:
		stopTimer(&r.renewal.timer)
	case r.renewal.timer == nil:
		r.renewal.timer = ctx.After(checkInterval, envelope{key: r.key, id: r.newID(), msg: checkTimeUp{}})
	}
}

func (r *rwlock) checkLifetime(ctx actor.Context) {
	r.renewal.timer = nil
	switch slot := r.slot; {
	case r.readersNeedNote() && r.span.until.Sub(ctx.Now()) < 2*checkInterval:
		r.revoke(ctx, &slot.users, term.DeadlinePassed)
		r.release(ctx, slot, nil)
		r.lost(ctx, slot)
	case r.is(Draining):
		r.measure(ctx, FirstSpan)
	case r.needsRenewal(ctx):
		r.renewal.readID, r.renewal.readAt = r.newID(), ctx.Now()
		call := r.storeCall(ctx, r.renewal.readID)
		ctx.Send(r.Store, &backend.ReadNotesRequest{Call: call, Names: []string{r.names.Queue()}})
	}
}

// lifetimeRead takes over a renewal by a different client. After a failure, the next check reads
// again.
func (r *rwlock) lifetimeRead(m *backend.ReadNotesAnswer) {
	if m.ID != r.renewal.readID || m.Err != nil || len(m.Entries) != 1 {
		return
	}
	switch e := m.Entries[0]; {
	case e.Note.Text == "" || r.parseSpan(e.Note) <= r.slotNumber():
	case e.Remaining == 0:
		r.span.until = forever
	default:
		r.span.until = max(r.span.until, r.renewal.readAt.Add(e.Remaining))
	}
}
