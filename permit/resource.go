package permit

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// resource is the client's part in one semaphore or read-write lock. It connects the parts.
//
// Invariant: between two messages, the turn is Idle exactly if no caller waits or writes, and a
// read is under way or planned whenever it could admit or refuse a waiter.
type resource struct {
	*env
	waiters    waiters
	leases     leaseSet
	nameLease  nameLease
	turn       turn
	limit      limit
	signs      signs
	poller     poller
	holders    holders
	watch      plainLockWatch
	standstill standstill
}

func newResource(s *shared, request Request) *resource {
	e := &env{shared: s, name: request.Name, prefix: request.prefix(), isSemaphore: request.Kind == Slot}
	r := &resource{env: e}
	r.leases = leaseSet{env: e, byID: make(map[uint64]*lease), granted: make(map[string]*lease)}
	r.nameLease = nameLease{env: e, leases: &r.leases}
	r.turn = turn{machine: actor.NewMachine(Table)}
	r.limit = newLimit(e)
	r.signs = signs{env: e, leases: &r.leases}
	r.poller = poller{env: e}
	r.holders = holders{leases: &r.leases}
	r.watch = plainLockWatch{env: e, leases: &r.leases, nameLease: &r.nameLease, holders: &r.holders}
	r.standstill = standstill{env: e}
	return r
}

// receive handles a message from a lock, a timer or the session.
func (r *resource) receive(ctx actor.Context, e envelope) {
	if s := r.leases.byID[e.id]; s != nil {
		r.leaseChanged(ctx, s, e)
		return
	}
	switch m := e.msg.(type) {
	case *backend.Freed:
		if m.Names[0] == r.name {
			r.watch.nameMoved(ctx)
		} else {
			r.readNow(ctx)
		}
	case leaveTimeUp:
		r.nameLease.stopLeaving(ctx)
	case watchTimeUp:
		r.watch.timeUp(ctx)
	case limitTimeUp:
		r.limitOverdue(ctx)
	case signTimeUp:
		r.signs.timer = nil
		r.signs.showAlone(ctx)
	case lookTimeUp:
		r.standstill.lookTimer = nil
	case suspectExpired:
		r.standstill.forget()
	case pollTimeUp:
		r.poller.timer = nil
		r.readNow(ctx)
	case *backend.InspectAnswer:
		switch {
		case !r.poller.awaits(e.id):
		case e.id == r.standstill.callID:
			r.lookAnswered(ctx, m)
		default:
			r.readAnswered(ctx, m)
		}
	}
}

// advance is the last part of each step. It begins the next turn, and plans the next read.
func (r *resource) advance(ctx actor.Context) {
	r.keepOwnLocksOut(ctx)
	switch {
	case r.turn.is(Idle) && r.waiters.count() > 0:
		r.apply(ctx, Arrive)
		r.turn.shortRuns = 0
		r.standstill.arrive(ctx.Now())
		r.turn.queue = r.leases.acquire(ctx, r.prefix+queueWord)
	case r.turn.is(Writing):
		r.refuseTries(ctx, &session.InUseError{Name: r.name})
	}
	r.watch.update(ctx)
	r.planRead(ctx)
	r.planLook(ctx)
	r.planSign(ctx)
}

// apply changes the state of the turn. Answers to earlier calls have no effect from then on.
func (r *resource) apply(ctx actor.Context, e Event) {
	r.turn.machine.Apply(ctx, e)
	r.limit.cancel()
	r.poller.reset(ctx)
}

// stop ends the timers of a resource whose locks have all ended.
func (r *resource) stop() {
	r.limit.cancel()
	stopTimer(&r.poller.timer)
}

// abort ends all terms and answers all callers, without waiting for the store.
func (r *resource) abort(ctx actor.Context) {
	r.revokeAll(ctx, term.Stopped)
	r.refuseAll(ctx, &lock.AbortedError{Names: []string{r.name}})
	r.leases.forgetAll(ctx)
	r.standstill.forget()
	stopTimer(&r.standstill.lookTimer)
	stopTimer(&r.signs.timer)
}
