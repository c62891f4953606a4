package simba

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/lock"
)

// Semaphore lets a limited number of callers, in any processes, hold a permit at the same time. All
// methods are safe for concurrent use.
type Semaphore struct {
	client  *Client
	request slots.Request
}

// Semaphore returns the semaphore with this name and a limit from 1 to 500.
// It does not call the store: the methods report invalid arguments.
//
// The limit is not stored. If callers use different ones, as during a rollout, the holders never
// exceed the highest.
//
// A plain lock of the same name excludes no permit. So a client that holds one of the two gets a
// [*NameError] for the other.
//
// A new limit counts from the next call, and holders continue. Callers that already wait keep their
// old limit, and free permits stay reserved for them. So a small raise can have no effect
// meanwhile.
func (c *Client) Semaphore(name string, limit int) *Semaphore {
	return &Semaphore{c, slots.Request{Name: name, Kind: slots.Permit, Limit: limit}}
}

// Unordered returns the same semaphore for callers that pass a waiting process whenever two permits
// are free. That keeps more permits in use under overload. No waiter starves: the last free permit is
// left to the first, even if that has a lower limit or has crashed. The slot may be any free one.
//
// Both forms share their slots, so processes may use either at the same time.
func (s *Semaphore) Unordered() *Semaphore {
	form := *s
	form.request.Form = slots.Unordered
	return &form
}

// OrLocal returns the same semaphore for callers that continue while the store fails. This process
// then grants up to limit/replicas local permits, and at least one. So the limit is no guarantee any
// more: do not use it if an extra holder can damage data. replicas must be at least 1.
//
// The store fails if it returns an error, withholds leases after a restart, or leaves a call without
// an answer for 250 ms; on Kubernetes, NATS and S3, for 2 s. Beyond the share, Acquire waits, and
// TryAcquire returns a [*HeldError].
//
// A local permit has no lease. Its token is 0, which each guard of package fence refuses, its slot is
// -1, and it has no checkpoint. It outlasts the outage, and its Release needs no store. [Client.Close]
// and [Term.Watchdog] end it like any permit, and so does a freeze of the process for a lease duration.
// A permit from the store still ends if its lease is lost.
//
// WithPermit does not wait for the store to confirm a release.
func (s *Semaphore) OrLocal(replicas int) *Semaphore {
	form := *s
	form.request.OrLocal, form.request.Replicas = true, replicas
	return &form
}

// Permit is the lock of one slot of a semaphore. Its token can be compared only with those of the
// same slot.
type Permit struct{ *Lock }

// Slot returns the number of the slot, from 0 to the limit minus 1. With a limit of up to 16, a caller
// tries the lowest free slot first, unless it is unordered or passes a waiting client. Otherwise the
// slot may be any free one. A local permit of [Semaphore.OrLocal] has no slot, and returns -1.
func (p *Permit) Slot() int { return slotOf(p.Term) }

func slotOf(t *Term) int {
	if t.isLocal() {
		return -1
	}
	l, _ := slots.ParseName(t.Name())
	return l.Slot
}

// isLocal reports whether t is the term of a local permit.
func (t *Term) isLocal() bool { return t.Token() == 0 }

// mayBeLocal reports whether l is a permit of a semaphore with OrLocal.
func (l *Locks) mayBeLocal() bool {
	ticket, ok := l.ref.(*slots.Ticket)
	return ok && ticket.OrLocal
}

func asPermit(l *Lock, err error) (*Permit, error) {
	if err != nil {
		return nil, err
	}
	return &Permit{l}, nil
}

// Acquire waits for a permit, like [Client.Lock]. A free one usually takes one round trip to the
// store. With a limit of up to 16, and on Kubernetes, NATS and S3, it takes two.
//
// Each client serves its callers in order. It passes a waiting client only while more than half of the
// permits are free, so clients take turns in the order in which they came whenever permits are scarce.
// Then a waiting client that crashes can delay the others for up to a lease duration.
//
// On Kubernetes, NATS and S3, a caller that finds few free slots needs a request for each slot.
func (s *Semaphore) Acquire(ctx context.Context) (*Permit, error) {
	return asPermit(s.client.request(ctx, s.request, lock.Acquire{}))
}

// TryAcquire returns a [*HeldError] instead of waiting for a holder, like [Client.TryLock].
//
// It also does that if the free permits are left to a client that waits.
//
// With a limit above 16, a client that arrives behind a waiter may hold a free permit for one round
// trip, which can also fail a try. If all permits are taken, [HeldError.Permits] has their number.
func (s *Semaphore) TryAcquire(ctx context.Context) (*Permit, error) {
	return asPermit(s.client.request(ctx, s.request, lock.Acquire{Once: true}))
}

// WithPermit runs fn while holding a permit, like [Client.WithLock].
func (s *Semaphore) WithPermit(ctx context.Context, fn func(ctx context.Context, slot int, t *Term) error) error {
	var task TaskFunc
	if fn != nil {
		task = func(ctx context.Context, t *Term) error { return fn(ctx, slotOf(t), t) }
	}
	return s.client.withRequest(ctx, s.request, task)
}

// Read-write locks also use the rest of this file.

func (c *Client) withRequest(ctx context.Context, r slots.Request, fn TaskFunc) error {
	return c.runLocked(ctx, r.Name, fn, func() (*Lock, error) { return c.request(ctx, r, lock.Acquire{}) })
}

// request waits until the client's manager of permits has granted r.
func (c *Client) request(ctx context.Context, r slots.Request, how lock.Acquire) (*Lock, error) {
	began := c.beginWait()
	l, err := withinWaitLimit(ctx, c, func(ctx context.Context) (*Lock, error) { return c.askWithTicket(ctx, r, how) })
	c.reportWait(string(r.Kind), began, err)
	return l, err
}

func (c *Client) askWithTicket(ctx context.Context, r slots.Request, how lock.Acquire) (*Lock, error) {
	if err := joinErrors(cmp.Or(c.checkName(r.Name), r.Check()), c.checkMayWait()); err != nil {
		return nil, err
	}
	l := &Locks{client: c, names: []string{r.Name}, values: ctx}
	if ctx.Err() != nil {
		return nil, &NotAcquiredError{Names: l.names, Cause: contextError(ctx)}
	}
	if how.Once {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, c.params.RenewInterval, errNoAnswer)
		defer cancel()
	}
	l.ref = slots.NewTicket(c.permits, r, func() { c.unregister(l.resource()) })
	if err := c.registerFor(c.life.QuickCallerOf(ctx), l.resource()); err != nil {
		return nil, err
	}
	answer, err := c.askForLock(ctx, l, how)
	if err == nil {
		err = c.adopt(ctx, l, answer.(lock.Acquired).Terms[:1], l.values)
	}
	if err != nil {
		return nil, c.notAcquired(ctx, l, err)
	}
	return firstLock(l, nil)
}

// permitKind returns what the caller has asked for, or an empty kind for a plain lock.
func (l *Locks) permitKind() slots.Kind {
	if ticket, ok := l.ref.(*slots.Ticket); ok {
		return ticket.Kind
	}
	return ""
}

// ticketSnapshots returns one entry for each semaphore and read-write lock that is held.
func ticketSnapshots(granted []*Locks) []LockSnapshot {
	byName := make(map[LockSnapshot]LockSnapshot)
	for _, l := range granted {
		key := LockSnapshot{Name: l.names[0], Kind: string(l.permitKind())}
		if t, s := l.terms[0], cmp.Or(byName[key], key); t.Valid() {
			s.Token, s.Remaining, s.Count = max(s.Token, t.Token()), t.Remaining(), s.Count+1
			byName[key] = s
		}
	}
	return slices.Collect(maps.Values(byName))
}
