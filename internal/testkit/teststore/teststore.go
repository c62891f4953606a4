// Package teststore wraps a store for tests that observe, count, delay or refuse its requests.
//
// [Wrap] and the functions built on it see the messages of any store's actor. [Intercept] sees the
// calls of a store in memory, and can delay one without delaying the ones behind it.
// A [Server] can also lose writes.
package teststore

import (
	"sync/atomic"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// Func is a store whose actor a function returns.
type Func func() actor.Behavior

// Behavior implements [backend.Store].
func (f Func) Behavior() actor.Behavior { return f() }

// Basic returns a store without extended notes and exchanges, as [backend.Serve] makes of a driver.
func Basic(driver backend.Driver) backend.Store {
	return Func(func() actor.Behavior { return backend.Serve(driver) })
}

// A Hook gets each message of the store's actor in its place, and may pass it on to store. It runs on
// the goroutine of each client that uses the store.
type Hook func(ctx actor.Context, msg actor.Message, store actor.Behavior)

// Wrap returns store with a hook.
func Wrap(store backend.Store, hook Hook) backend.Store { return wrapped{store, hook} }

type wrapped struct {
	store backend.Store
	hook  Hook
}

func (w wrapped) Behavior() actor.Behavior {
	inner := w.store.Behavior()
	return actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) { w.hook(ctx, msg, inner) })
}

// Remove passes on the removal of a lease by simbatest. The store must have this method.
func (w wrapped) Remove(name string) { w.store.(interface{ Remove(string) }).Remove(name) }

// Filter passes on only the messages that accept returns true for. The others are lost.
func Filter(store backend.Store, accept func(actor.Message) bool) backend.Store {
	return Wrap(store, func(ctx actor.Context, msg actor.Message, store actor.Behavior) {
		if accept(msg) {
			store.Receive(ctx, msg)
		}
	})
}

// Observe calls see before each message. While see blocks, so does the store's actor.
func Observe(store backend.Store, see func(actor.Message)) backend.Store {
	return Filter(store, func(msg actor.Message) bool {
		see(msg)
		return true
	})
}

// Count adds 1 to calls for each message that counts returns true for.
func Count(store backend.Store, calls *atomic.Int64, counts func(actor.Message) bool) backend.Store {
	return Observe(store, func(msg actor.Message) {
		if counts(msg) {
			calls.Add(1)
		}
	})
}

// Refuse answers a request with the error that refusal returns for it, unless that is nil. It asks
// about the requests that open a session, read holders or concern notes.
func Refuse(store backend.Store, refusal func(actor.Message) error) backend.Store {
	return Wrap(store, func(ctx actor.Context, msg actor.Message, store actor.Behavior) {
		if to, _ := failure(msg, nil); to != nil {
			if err := refusal(msg); err != nil {
				Fail(ctx, msg, err)
				return
			}
		}
		store.Receive(ctx, msg)
	})
}

// Fail answers one of the requests of [Refuse] with err, in a [Hook].
func Fail(ctx actor.Context, request actor.Message, err error) { ctx.Send(failure(request, err)) }

// Each returns the refusal of each request of the type M with err, for [Refuse].
func Each[M any](err error) func(actor.Message) error {
	return func(msg actor.Message) error {
		if _, ok := msg.(M); ok {
			return err
		}
		return nil
	}
}

// failure returns the answer to a request that fails with err, and its receiver, or nil.
func failure(msg actor.Message, err error) (actor.Ref, actor.Message) {
	switch r := msg.(type) {
	case *backend.OpenRequest:
		return r.ReplyTo, &backend.OpenAnswer{ID: r.ID, Err: err}
	case *backend.InspectRequest:
		return r.ReplyTo, &backend.InspectAnswer{ID: r.ID, Err: err}
	case *backend.NoteRequest:
		return r.ReplyTo, &backend.NoteAnswer{ID: r.ID, Err: err}
	case *backend.ReadNotesRequest:
		return r.ReplyTo, &backend.ReadNotesAnswer{ID: r.ID, Err: err}
	case *backend.WriteNotesRequest:
		return r.ReplyTo, &backend.WriteNotesAnswer{ID: r.ID, Err: err}
	case *backend.ListNotesRequest:
		return r.ReplyTo, &backend.ListNotesAnswer{ID: r.ID, Err: err}
	case *backend.CountRequest:
		return r.ReplyTo, &backend.CountAnswer{ID: r.ID, Err: err}
	case *backend.SweepNotesRequest:
		return r.ReplyTo, &backend.SweepNotesAnswer{ID: r.ID, Err: err}
	}
	return nil, nil
}
