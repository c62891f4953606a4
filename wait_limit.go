package simba

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// The causes of a [*NotAcquiredError] after the limit of [WaitAtMost]. Match them with errors.Is.
var (
	// ErrBusy: other callers have had the lock or the permits for the whole wait.
	ErrBusy = errors.New("simba: it was busy until the limit of the wait")
	// ErrUnavailable: the store has failed, withholds leases after a restart, or has left a call
	// without an answer for half of the limit. Such errors of a [Limiter] match it too.
	ErrUnavailable = errors.New("simba: the store was unavailable at the limit of the wait")
)

// WaitAtMost returns a context with which a call for a lock, a permit or a read-write lock waits for
// at most d, which must be more than 0. Unlike a deadline, d does not limit the work: the function of
// [Client.WithLock], [Semaphore.WithPermit], [RWLock.WithLock] or [RWLock.WithRLock] gets a context
// that ends only with ctx or with the term. These calls then return without waiting for the store to
// confirm the release.
//
// Once d has passed, the error is a [*NotAcquiredError] that matches either [ErrBusy] or
// [ErrUnavailable]. If ctx ends first, it matches neither of them, but the error of ctx.
//
// Each call has the whole of d. The contexts of its function and of its term do not have the limit,
// so it does not apply to the calls of that function. Other calls, such as [Client.Once] and
// [Client.Lead], ignore it. The calls of a [Limiter] take it as a deadline.
func WaitAtMost(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, waitLimitKey, d)
}

const waitLimitKey term.UnscopedKey = "the limit of a wait"

// waitLimitOf returns the limit for a call with ctx.
func waitLimitOf(ctx context.Context) (d time.Duration, ok bool) {
	d, ok = ctx.Value(waitLimitKey).(time.Duration)
	return d, ok
}

func checkWaitLimit(d time.Duration) error {
	if d <= 0 {
		return fmt.Errorf("simba: invalid limit %v of WaitAtMost: want more than 0", d)
	}
	return nil
}

// withinWaitLimit calls wait with a context that also ends at the limit of [WaitAtMost], if ctx has one.
func withinWaitLimit[L any](ctx context.Context, c *Client, wait func(context.Context) (*L, error)) (*L, error) {
	d, ok := waitLimitOf(ctx)
	if !ok {
		return wait(ctx)
	}
	if err := checkWaitLimit(d); err != nil {
		return nil, err
	}
	limitPassed := errors.New("the limit of the wait has passed") // new, so that no cause of ctx matches it
	ctx, cancel := context.WithTimeoutCause(ctx, d, limitPassed)
	defer cancel()
	l, err := wait(ctx)
	if refusal, ok := err.(*NotAcquiredError); ok && errors.Is(refusal.Cause, limitPassed) {
		return nil, c.busyOrUnavailable(refusal, d)
	}
	return l, err
}

// busyOrUnavailable returns the error of a call that has waited for the whole limit d.
//
// The caller's last attempt is not enough to decide: behind other callers of this client it has made
// none, and the holder that it has seen may be older than an outage.
func (c *Client) busyOrUnavailable(refusal *NotAcquiredError, d time.Duration) error {
	held, isHeld := refusal.Last.(*HeldError)
	failure := refusal.Last
	switch {
	case isHeld && held.isLocal():
		failure = nil
	case isHeld, failure == nil:
		_, failure = c.ask(context.Background(), c.session, session.Diagnose{Patience: d / 2})
	}
	switch failure {
	case nil:
		return &NotAcquiredError{Names: refusal.Names, Cause: ErrBusy, Last: refusal.Last}
	case ErrClosed:
		return ErrClosed
	}
	return &NotAcquiredError{Names: refusal.Names, Cause: ErrUnavailable, Last: failure}
}
