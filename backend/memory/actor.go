package memory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// NewActor returns the behaviour of an actor that owns the model and serves any number of clients. It
// answers each request while it handles it. It is deterministic: time, timers and session ids come only
// from its context, and the order of its messages depends only on the order of the requests. Use [Store]
// outside a simulation.
//
// The actor does not notice that a client has ended. Notifications for an actor that ended without removing
// its names by a [backend.WatchRequest] become dead letters.
func NewActor(model *Model) actor.Behavior { return &storeActor{model: model} }

// storeActor is the actor of [NewActor].
type storeActor struct {
	model       *Model
	subscribers backend.Subscribers
	expiryTimer actor.Timer   // nil if no name with subscribers has an owner
	expiryAt    actor.Instant // when expiryTimer fires
}

// checkExpiry is the message of expiryTimer: the owner of a name with subscribers may have expired.
type checkExpiry struct{}

func (a *storeActor) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started, actor.Stopping:
	case *backend.OpenRequest:
		a.open(ctx, m)
	case *backend.RenewRequest:
		a.renew(ctx, m)
	case *backend.AcquireRequest:
		a.acquire(ctx, m)
	case *backend.ReleaseRequest:
		a.release(ctx, m)
	case *backend.CloseRequest:
		a.close(ctx, m)
	case *backend.InspectRequest:
		a.inspect(ctx, m)
	case *backend.NoteRequest:
		a.note(ctx, m)
	case *backend.ReadNotesRequest:
		a.readNotes(ctx, m)
	case *backend.ListNotesRequest:
		a.listNotes(ctx, m)
	case *backend.WriteNotesRequest:
		a.writeNotes(ctx, m)
	case *backend.SweepNotesRequest:
		a.sweepNotes(ctx, m)
	case *backend.CountRequest:
		a.count(ctx, m)
	case *backend.WatchRequest:
		a.subscribers.Update(m)
		if names := a.available(ctx, m.Session, m.Add); len(names) > 0 {
			ctx.Send(m.ReplyTo, &backend.Freed{Names: names})
		}
	case checkExpiry:
		a.expiryTimer = nil
		a.subscribers.Notify(ctx, a.available(ctx, "", a.subscribers.Names())...)
	default:
		ctx.Report(fmt.Errorf("simba: memory: unexpected message %T: want a pointer to a request of package backend", msg))
	}
}

func (a *storeActor) open(ctx actor.Context, m *backend.OpenRequest) {
	answer := &backend.OpenAnswer{ID: m.ID, Err: m.Check("open"), ExtendedNotes: true, Counts: true}
	if answer.Err == nil {
		answer.Grant, answer.Err = a.model.Open(ctx.Now(), newID(ctx), m.Lease, m.Label)
	}
	ctx.Send(m.ReplyTo, answer)
}

// newID returns a session id of 128 random bits (R3).
func newID(ctx actor.Context) string {
	var b strings.Builder
	for range 4 {
		fmt.Fprintf(&b, "%08x", ctx.Random(1<<32))
	}
	return b.String()
}

func (a *storeActor) renew(ctx actor.Context, m *backend.RenewRequest) {
	answer := &backend.RenewAnswer{ID: m.ID, Err: m.Check("renew")}
	if answer.Err == nil {
		answer.Renewal, answer.Err = a.model.Renew(ctx.Now(), m.Session, m.Known, m.Full)
	}
	ctx.Send(m.ReplyTo, answer)
}

func (a *storeActor) acquire(ctx actor.Context, m *backend.AcquireRequest) {
	answer := &backend.AcquireAnswer{ID: m.ID, Err: m.Check("acquire")}
	if answer.Err == nil {
		answer.Outcomes, answer.Err = a.model.Acquire(ctx.Now(), m.Session, m.Names, m.Mode)
	}
	if answer.Err == nil && len(m.Notes) > 0 {
		answer.Notes = a.model.ReadNotes(ctx.Now(), m.Notes)
	}
	var won []string
	for _, o := range answer.Outcomes {
		if o.Won {
			won = append(won, o.Name)
		}
	}
	ctx.Send(m.ReplyTo, answer)
	a.notifyHandovers(ctx)
	a.updateExpiry(ctx, won)
}

func (a *storeActor) release(ctx actor.Context, m *backend.ReleaseRequest) {
	answer := &backend.ReleaseAnswer{ID: m.ID, Err: m.Check("release")}
	if answer.Err == nil && len(m.Notes) > 0 {
		answer.Notes = new([]backend.NoteResult)
		if *answer.Notes, answer.Err = a.model.WriteNotes(ctx.Now(), m.Session, m.Notes); answer.Err != nil {
			ctx.Send(m.ReplyTo, answer)
			return
		}
	}
	var vacated []string
	if answer.Err == nil {
		vacated = a.model.Release(ctx.Now(), m.Session, m.Leases)
	}
	ctx.Send(m.ReplyTo, answer)
	a.subscribers.Notify(ctx, vacated...)
	a.notifyHandovers(ctx)
}

func (a *storeActor) close(ctx actor.Context, m *backend.CloseRequest) {
	answer := &backend.CloseAnswer{ID: m.ID, Err: m.Check("close")}
	var vacated []string
	if answer.Err == nil {
		vacated = a.model.Close(ctx.Now(), m.Session)
	}
	ctx.Send(m.ReplyTo, answer)
	a.subscribers.Notify(ctx, vacated...)
	a.notifyHandovers(ctx)
}

// notifyHandovers notifies the clients that have got names from queues in the last operation.
func (a *storeActor) notifyHandovers(ctx actor.Context) {
	var names []string
	for _, h := range a.model.Handovers() {
		names = append(names, h.Name)
		a.subscribers.Granted(ctx, &h)
	}
	a.updateExpiry(ctx, names)
}

// updateExpiry is called when names have new owners, which may expire before expiryAt.
func (a *storeActor) updateExpiry(ctx actor.Context, names []string) {
	a.available(ctx, "", slices.DeleteFunc(names, func(name string) bool { return !a.subscribers.Has(name) }))
}

func (a *storeActor) inspect(ctx actor.Context, m *backend.InspectRequest) {
	answer := &backend.InspectAnswer{ID: m.ID, Err: m.Check("inspect")}
	if answer.Err == nil {
		answer.Holders = a.model.Inspect(ctx.Now(), m.Names)
	}
	ctx.Send(m.ReplyTo, answer)
}

// available returns the names that are vacant, and those that the session owns. For the other names, it makes sure
// that expiryTimer fires as soon as one of their owners may have expired.
func (a *storeActor) available(ctx actor.Context, session string, names []string) []string {
	now := ctx.Now()
	available, next := a.model.Available(now, session, names)
	if next == actor.MaxInstant || a.expiryTimer != nil && !next.Before(a.expiryAt) {
		return available // no name has another owner, or the timer fires early enough
	}
	if a.expiryTimer != nil {
		a.expiryTimer.Stop()
	}
	a.expiryAt = next
	a.expiryTimer = ctx.After(next.Sub(now), checkExpiry{})
	return available
}
