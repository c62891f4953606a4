package slots

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
)

// findReaders begins to read all slots, for a writer that holds the queue and knows their number.
func (r *rwlock) findReaders(ctx actor.Context) {
	r.apply(ctx, SpanKnown)
	r.readers = make([]backend.Holder, r.span.slots)
	for n := range r.readers {
		r.readers[n].Name = r.names.Slot(n)
	}
	r.reads.due = true
}

// drain continues with the read that has this id. Only the holders that the first read has found can
// be readers: a later one sees the writer in the queue, and gives its slot back (R66).
func (r *rwlock) drain(ctx actor.Context, id uint64, name backend.Holder, slots []backend.Holder) {
	var remaining []backend.Holder
	for i, h := range slots {
		if earlier := r.readers[i]; h.Held && (!earlier.Held || h.Token == earlier.Token) {
			remaining = append(remaining, h)
		}
	}
	r.readers = remaining
	switch {
	case len(remaining) > 0:
		r.why = &lock.HeldError{Holder: remaining[0]}
		r.refuseBlockedTries(ctx, id)
		if r.nextIs(Write) {
			r.showSign(ctx)
			r.watch(ctx, remaining[0].Name)
			r.readAtExpiry(ctx, remaining[0])
		}
	case r.slot != nil: // the store has lost the slot of this client's readers
	default:
		if name.Held { // before the sign, for which the tries of readers would fail
			r.why = &lock.HeldError{Holder: name}
			r.refuseBlockedTries(ctx, id)
		}
		if r.nextIs(Write) {
			r.takeName(ctx)
		}
	}
}

// refuseBlockedTries refuses the tries that are older than id and cannot be served while a writer
// has to wait: those of writers, and those behind one that waits.
func (r *rwlock) refuseBlockedTries(ctx actor.Context, id uint64) {
	r.refuseTries(ctx, func(t *Ticket) bool { return t.arrival < id && (t.Kind == Write || r.nextIs(Write)) })
}

// showSign tells readers not to wait with their slots for the queue to change hands. Exclusion does
// not depend on the sign, so the writer does not wait for it.
func (r *rwlock) showSign(ctx actor.Context) {
	if r.sign == nil {
		r.sign = r.await(ctx, r.names.Sign())
	}
}

// watch asks to be notified when this slot is free, in place of any other. It may be empty.
func (r *rwlock) watch(ctx actor.Context, slot string) {
	if slot == r.watched {
		return
	}
	watcher := r.address(ctx, 0)
	if r.watched != "" {
		ctx.Send(r.Session, session.Unwatch{Name: r.watched, Watcher: watcher})
	}
	if r.watched = slot; slot != "" {
		ctx.Send(r.Session, session.Watch{Name: slot, Watcher: watcher, Awaited: true, ReadAt: r.reads.sentAt})
	}
}

// takeName contends for the lease that gives the writer its token, and keeps plain locks out.
func (r *rwlock) takeName(ctx actor.Context) {
	r.watch(ctx, "")
	r.apply(ctx, Drained)
	r.showSign(ctx)
	r.own = r.await(ctx, r.name)
}

// nameWon admits the writer. Without the queue, readers may have come since it has read the slots.
func (r *rwlock) nameWon(ctx actor.Context) {
	if !r.own.valid() || !r.queue.valid() {
		r.endTurn(ctx, nil)
		return
	}
	r.apply(ctx, NameWon)
	r.grant(ctx, r.own)
	r.why = &session.InUseError{Name: r.name}
	r.refuse(ctx, &r.tries, r.why)
}
