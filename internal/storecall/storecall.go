// Package storecall lets code outside of actors send the store's actor a request, and wait for the
// answer.
package storecall

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// Store is the actor of a store.
type Store struct {
	Ref     actor.Ref       // receives the requests
	Timeout time.Duration   // of one call
	Closed  <-chan struct{} // closed when the actor has ended; may be nil
}

// ErrClosed means that the store's actor has ended.
var ErrClosed = errors.New("simba: the store's actor has ended")

// Do sends a request, and returns its answer, which must be of type *A. The error is about the wait;
// that of the store is in the answer.
func Do[A any](ctx context.Context, s Store, request func(backend.Call) actor.Message) (A, error) {
	var none A
	replies := make(Replies, 1)
	s.Ref.Tell(request(backend.Call{ID: 1, ReplyTo: replies, Timeout: s.Timeout}))
	select {
	case answer := <-replies:
		if a, ok := answer.(*A); ok {
			return *a, nil
		}
		return none, fmt.Errorf("simba: the store has answered with %T; want %T", answer, &none)
	case <-time.After(s.Timeout):
		return none, fmt.Errorf("simba: the store did not answer within %v", s.Timeout)
	case <-s.Closed:
		return none, ErrClosed
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

// Replies is an [actor.Ref] that keeps as many messages as its buffer holds.
type Replies chan actor.Message

// Tell implements [actor.Ref].
func (r Replies) Tell(answer actor.Message) {
	select {
	case r <- answer:
	default:
	}
}

// String implements [actor.Ref].
func (Replies) String() string { return "reply" }
