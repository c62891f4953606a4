package backendtest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// FromActor runs a store that implements the protocol as an actor, and returns a driver that sends it the calls as
// messages. The driver also implements [backend.Watcher] and [backend.ExtendedNoteStore]. The options are those of the
// [actor.System]. tb.Cleanup stops the actor. The test fails if the actor does not stop or reports an error.
//
// An actor may watch for only one session, so set [Store.Peer] too, with a second actor.
func FromActor(tb testing.TB, b actor.Behavior, options ...actor.Option) backend.Driver {
	options = append(slices.Clone(options), actor.WithErrors(func(err error) { tb.Errorf("the store's actor reported: %v", err) }))
	system := actor.NewSystem(options...)
	tb.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), maxWait)
		defer cancel()
		if err := system.Shutdown(ctx); err != nil {
			tb.Errorf("the store's actor did not stop: %v", err)
		}
	})
	driver := new(actorDriver)
	driver.store = system.Spawn("store", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		if o := driver.observer.Load(); o != nil {
			o.observe(func() { b.Receive(ctx, msg) })
		} else {
			b.Receive(ctx, msg)
		}
	}))
	return driver
}

// actorDriver is a driver that sends its calls to an actor as requests.
type actorDriver struct {
	store    actor.Ref
	ids      atomic.Uint64
	extended atomic.Bool              // from the last OpenAnswer
	counts   atomic.Bool              // the same for Counts
	observer atomic.Pointer[observer] // of Receive; usually nil
}

// reply receives the answer to one request. It has a buffer of one.
type reply chan actor.Message

// Tell implements [actor.Ref].
func (r reply) Tell(msg actor.Message) {
	select {
	case r <- msg:
	default:
	}
}

func (r reply) String() string { return "reply" }

// sendRequest sends the message that request returns for a new call, waits for the answer, and returns its result and
// error. parts takes the answer apart.
func sendRequest[A, T any](ctx context.Context, a *actorDriver, request func(backend.Call) any, parts func(A) (uint64, T, error)) (result T, err error) {
	if err := ctx.Err(); err != nil {
		return result, err
	}
	timeout := maxWait
	if deadline, ok := ctx.Deadline(); ok {
		timeout = max(time.Until(deadline), 1)
	}
	answers := make(reply, 1)
	id := a.ids.Add(1)
	a.store.Tell(request(backend.Call{ID: id, ReplyTo: answers, Timeout: timeout}))
	select {
	case <-ctx.Done():
		return result, ctx.Err()
	case msg := <-answers:
		answer, ok := msg.(A)
		if !ok {
			return result, fmt.Errorf("the store answered with a %T, want a %T", msg, answer)
		}
		repeated, result, err := parts(answer)
		if repeated != id {
			return result, fmt.Errorf("the store's answer has the ID %d, want %d", repeated, id)
		}
		return result, err
	}
}

func (a *actorDriver) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	return sendRequest(ctx, a,
		func(c backend.Call) any { return &backend.OpenRequest{Call: c, Lease: lease, Label: label} },
		func(r *backend.OpenAnswer) (uint64, backend.Grant, error) {
			if r.Err == nil {
				a.extended.Store(r.ExtendedNotes)
				a.counts.Store(r.Counts)
			}
			return r.ID, r.Grant, r.Err
		})
}

func (a *actorDriver) Renew(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
	return sendRequest(ctx, a,
		func(c backend.Call) any {
			return &backend.RenewRequest{Call: c, Session: session, Known: known, Full: full}
		},
		func(r *backend.RenewAnswer) (uint64, backend.Renewal, error) { return r.ID, r.Renewal, r.Err })
}

func (a *actorDriver) Acquire(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	return sendRequest(ctx, a,
		func(c backend.Call) any {
			return &backend.AcquireRequest{Call: c, Session: session, Names: slices.Clone(names), Mode: mode}
		},
		func(r *backend.AcquireAnswer) (uint64, []backend.Outcome, error) { return r.ID, r.Outcomes, r.Err })
}

func (a *actorDriver) Release(ctx context.Context, session string, leases []backend.Lease) error {
	_, err := sendRequest(ctx, a,
		func(c backend.Call) any {
			return &backend.ReleaseRequest{Call: c, Session: session, Leases: slices.Clone(leases)}
		},
		func(r *backend.ReleaseAnswer) (uint64, struct{}, error) { return r.ID, struct{}{}, r.Err })
	return err
}

func (a *actorDriver) CloseSession(ctx context.Context, session string) error {
	_, err := sendRequest(ctx, a,
		func(c backend.Call) any { return &backend.CloseRequest{Call: c, Session: session} },
		func(r *backend.CloseAnswer) (uint64, struct{}, error) { return r.ID, struct{}{}, r.Err })
	return err
}

func (a *actorDriver) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	return sendRequest(ctx, a,
		func(c backend.Call) any { return &backend.InspectRequest{Call: c, Names: slices.Clone(names)} },
		func(r *backend.InspectAnswer) (uint64, []backend.Holder, error) { return r.ID, r.Holders, r.Err })
}

// PutNote implements [backend.NoteStore].
func (a *actorDriver) PutNote(ctx context.Context, session string, l backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	answer, err := sendRequest(ctx, a,
		func(c backend.Call) any {
			return &backend.NoteRequest{Call: c, Session: session, Lease: l, Note: note}
		},
		func(r *backend.NoteAnswer) (uint64, backend.NoteAnswer, error) { return r.ID, *r, r.Err })
	return answer.Note, answer.Held, err
}

// notifications receives the notifications of one Watch.
type notifications struct {
	mu      sync.Mutex
	vacated func(names ...string)
}

// Tell implements [actor.Ref].
func (n *notifications) Tell(msg actor.Message) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.vacated == nil {
		return
	}
	switch m := msg.(type) {
	case *backend.Freed:
		n.vacated(m.Names...)
	case *backend.Granted:
		n.vacated(m.Name)
	}
}

func (n *notifications) String() string { return "notifications" }

func (n *notifications) end() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.vacated = nil
}

// Watch implements [backend.Watcher]. It sends a WatchRequest for each change of set.
func (a *actorDriver) Watch(ctx context.Context, set *backend.NameSet, vacated func(names ...string)) error {
	to := &notifications{vacated: vacated}
	defer to.end()
	var before []string
	for serial := uint64(0); ; {
		joined, now, changed := set.Joined(serial)
		serial = now
		names, _ := set.Names()
		// A name that has left the set and joined it again must be in both lists.
		a.store.Tell(&backend.WatchRequest{ReplyTo: to, Session: set.Session(), Add: joined, Remove: append(without(before, names), joined...)})
		before = names
		select {
		case <-changed:
		case <-ctx.Done():
			a.store.Tell(&backend.WatchRequest{ReplyTo: to, Remove: before})
			return nil
		}
	}
}

// without returns those of names that are not in others.
func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}
