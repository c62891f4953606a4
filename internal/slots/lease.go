package slots

import (
	"container/list"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// lease is a lease that the client holds or contends for, through the actor of a lock.
type lease struct {
	id        uint64
	name      string
	slot      int // its number, if it is one
	lock      actor.Ref
	askedAt   actor.Instant
	term      *term.Term          // nil until it is won
	notes     []backend.NoteEntry // that were read after the win, or nil
	users     list.List           // the tickets that have a term of it
	announced bool                // Elected was emitted, so Revoked must follow
	givenUp   bool                // the lease only waits for the end of its lock
	releaser  *Ticket             // waits for that too, or nil
}

// valid reports whether the client holds l, which may be nil.
func (l *lease) valid() bool { return l != nil && l.term != nil && l.term.Valid() }

// delayed says why the lock of a lease has to wait.
type delayed struct{ why error }

// try makes one attempt for the slot with the number n.
func (r *resource) try(ctx actor.Context, n int) *lease {
	name := r.names.Slot(n)
	r.inUse[name] = true
	l := r.acquire(ctx, name, true)
	l.slot = n
	return l
}

// await waits for a lease in the store's queue. The notes of these names may come with the win.
func (r *resource) await(ctx actor.Context, name string, notes ...string) *lease {
	return r.acquire(ctx, name, false, notes...)
}

func (r *resource) acquire(ctx actor.Context, name string, isSlot bool, notes ...string) *lease {
	news := r.address(ctx, r.newID())
	reportEnd := func(e observe.Event) {
		if _, ok := e.(observe.Revoked); ok {
			news.Tell(e)
		}
	}
	config := lock.Config{Names: []string{name}, Session: r.Session, Sink: reportEnd, Plain: isSlot, Notes: notes}
	if !isSlot {
		config.Delayed = func(why error) { news.Tell(delayed{why}) }
	}
	l := &lease{id: news.id, name: name, askedAt: ctx.Now(), lock: r.Spawn("lock "+name, lock.New(config))}
	r.leases[l.id] = l
	ctx.Send(l.lock, actor.NewRequest(lock.Acquire{Once: isSlot}, news))
	return l
}

// release frees l, which may be nil, or stops contending for it. The ticket by, unless nil, waits
// for that.
func (r *resource) release(ctx actor.Context, l *lease, by *Ticket) {
	if l == nil || l.givenUp {
		return
	}
	r.giveUp(l)
	if l.releaser = by; by != nil {
		by.releasing++
	}
	ctx.Send(l.lock, actor.NewRequest(lock.Release{}, r.address(ctx, l.id)))
}

func (r *resource) giveUp(l *lease) {
	l.givenUp = true
	delete(r.inUse, l.name)
}

// forget removes a lease whose lock has ended.
func (r *resource) forget(ctx actor.Context, l *lease) {
	delete(r.leases, l.id)
	if t := l.releaser; t != nil {
		t.releasing--
		t.finish(ctx)
	}
	if l.announced {
		r.reads.due = true // a waiter of this client may need the slot, and may not watch it
	}
}

// revoke ends the terms of the tickets in a list.
func (r *resource) revoke(ctx actor.Context, holders *list.List, reason term.Reason) {
	for holders.Len() > 0 {
		t := holders.Front().Value.(*Ticket)
		term.End(t.term, reason)
		r.end(ctx, t, nil)
	}
}

// leaseChanged handles a message from the lock of a lease.
func (r *resource) leaseChanged(ctx actor.Context, l *lease, msg actor.Message) {
	switch m := msg.(type) {
	case lock.Acquired:
		if !l.givenUp {
			l.term, l.notes = m.Terms[0], m.Notes
			r.protocol.won(ctx, l)
		}
	case delayed:
		if !l.givenUp {
			r.protocol.handle(ctx, envelope{r.key, l.id, m})
		}
	case observe.Revoked:
		if l.announced {
			r.Sink(m)
		}
		if !l.givenUp { // the session has ended the term, and the lock has ended too
			r.giveUp(l)
			r.forget(ctx, l)
			r.revoke(ctx, &l.users, m.Reason)
			r.protocol.lost(ctx, l)
		}
	case session.Done:
		r.forget(ctx, l)
	case actor.Unanswered:
		r.lockEnded(ctx, l, &session.ClosedError{})
	case *session.ClosedError:
		if !l.givenUp { // otherwise the answer to the release follows
			r.lockEnded(ctx, l, m)
		}
	case error:
		r.lockEnded(ctx, l, m)
	}
}

// lockEnded handles a lock that has ended with an error. One that waits does so only when the client
// cannot continue.
func (r *resource) lockEnded(ctx actor.Context, l *lease, err error) {
	r.forget(ctx, l)
	if !l.givenUp {
		r.giveUp(l)
		r.protocol.missed(ctx, l, err)
	}
}
