package slots

import (
	"container/list"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
)

// resource is a client's part in one semaphore or read-write lock. It keeps the callers, the leases
// and the reads, and its protocol decides what to do with them.
type resource struct {
	*manager
	key
	names    Leases
	protocol protocol

	waiters list.List // of *Ticket, in the order in which they are served
	tries   list.List // those of them that must not wait for a holder
	why     error     // the last reason to wait, for a caller that gives up

	leases map[uint64]*lease // by id, from the start of each lock to its end
	reads  reads
	locals locals      // only of a semaphore
	memory actor.Timer // keeps the resource for later callers; see remember
}

// protocol is a [semaphore] or an [rwlock].
type protocol interface {
	// arrived is called when a caller has begun to wait.
	arrived(ctx actor.Context)
	// left is called when the term of a caller has ended.
	left(ctx actor.Context, t *Ticket)
	// won is called when l has its term.
	won(ctx actor.Context, l *lease)
	// missed is called when the lock of l has ended without a term, for the reason err.
	missed(ctx actor.Context, l *lease, err error)
	// lost is called when the session has ended the term of l.
	lost(ctx actor.Context, l *lease)
	// found takes the result of the read with this id.
	found(ctx actor.Context, id uint64, holders []backend.Holder)
	// handle takes any other message.
	handle(ctx actor.Context, e envelope)
	// advance is the last part of each step.
	advance(ctx actor.Context)
}

// address returns where to send messages about the lease or the call with this id, or with 0, about
// the resource as a whole.
func (r *resource) address(ctx actor.Context, id uint64) address {
	return address{ctx.Self(), r.key, id}
}

// receive handles a message from a lock, a timer, the session or the store.
func (r *resource) receive(ctx actor.Context, e envelope) {
	if l := r.leases[e.id]; l != nil {
		r.leaseChanged(ctx, l, e.msg)
		return
	}
	switch e.msg.(type) {
	case *backend.Freed:
		r.reads.due = true
	case readTimeUp:
		r.reads.timer, r.reads.due = nil, true
	case memoryTimeUp:
		r.memory = nil
		r.protocol.handle(ctx, e)
	default:
		if e.id == r.reads.id {
			r.readAnswered(ctx, e.msg)
		} else {
			r.protocol.handle(ctx, e)
		}
	}
}

// memoryTimeUp tells a protocol to forget what it remembers.
type memoryTimeUp struct{}

// remember keeps the resource for the time d, even without callers.
func (r *resource) remember(ctx actor.Context, d time.Duration) {
	stopTimer(&r.memory)
	r.memory = ctx.After(d, envelope{key: r.key, msg: memoryTimeUp{}})
}

func stopTimer(timer *actor.Timer) {
	if *timer != nil {
		(*timer).Stop()
		*timer = nil
	}
}

// dropAll ends all terms and answers all callers, without waiting for the store.
func (r *resource) dropAll(ctx actor.Context) {
	r.refuse(ctx, &r.waiters, &lock.AbortedError{Names: []string{r.name}})
	r.refuse(ctx, &r.locals.holders, nil)
	ids := slices.Sorted(maps.Keys(r.leases))
	for _, id := range ids {
		r.refuse(ctx, &r.leases[id].users, nil)
	}
	r.protocol.advance(ctx)
	for _, id := range ids {
		r.release(ctx, r.leases[id], nil)
		r.forget(ctx, r.leases[id])
	}
}
