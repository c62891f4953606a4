package simba

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/client/eventlog"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/ratelimit"
)

// ErrRateLimited means that a key has used up its rate. The error itself is a [*RateError].
var ErrRateLimited = errors.New("simba: the rate is used up")

// RateError means that a key of the limiter Name has used up its rate. It matches [ErrRateLimited].
type RateError struct {
	Name string
	// RetryAfter is the time until the key's next turn, and above zero. A different caller may take
	// that turn first.
	RetryAfter time.Duration
}

// Error names the limiter and the time, rounded up to a millisecond. It leaves out the key.
func (e *RateError) Error() string {
	wait := max(e.RetryAfter, (e.RetryAfter + time.Millisecond - 1).Truncate(time.Millisecond))
	return fmt.Sprintf("simba: the rate of %q is used up; retry in %v", e.Name, wait)
}

// Is makes the error match [ErrRateLimited].
func (e *RateError) Is(target error) bool { return target == ErrRateLimited }

// Limiter limits the rate of calls for each key, across all processes. All methods are safe for
// concurrent use.
//
// A call that passes takes two round trips, and processes take turns at a busy key. The calls of
// one process share those round trips, and a key that it knows to be over its limit needs none. If
// a process crashes while it asks the store about a key, that key is blocked for up to a lease
// duration.
//
// A key is one small record, which expires a minute after the key has regained its burst. The store
// and the log get only a hash of the key, and neither simba jobs nor simba status shows it. The
// metric simba_limiter_wait_duration_seconds has the waits and refusals of each name.
type Limiter struct {
	client  *Client
	name    string
	rate    ratelimit.Rate
	invalid error // the arguments' fault, or nil
}

// Limiter returns the limiter that allows each key burst calls at the same time, and one more after each
// per/n. So a time of the length per has at most n+burst calls. It does not call the store: the
// methods report invalid arguments.
//
// The rate is not stored. If callers use different ones, as during a rollout, their calls together keep
// the highest rate, and the sum of the bursts.
//
// The wall clocks of the processes must roughly agree. A store that loses its data may allow one
// further burst.
//
// After a change of the rate, a key first pays for its earlier calls at their old rate. A clock
// that is ahead adds the calls of that difference.
func (c *Client) Limiter(name string, n int, per time.Duration, burst int) *Limiter {
	l := &Limiter{client: c, name: name, invalid: c.checkName(name)}
	return l.withRate(ratelimit.NewRate(n, per, burst))
}

// OrLocal returns the same limiter for callers that prefer too many calls to none. While the store
// fails, or takes longer than a fifth of the renew interval, this process allows one of so many shares
// of the rate and the burst. The rate is then no guarantee.
//
// The share of the burst is rounded up, and each new process brings its own. The share also applies
// to a key that a crash has blocked, and while a new or restarted store grants no lease.
func (l *Limiter) OrLocal(replicas int) *Limiter { return l.withRate(l.rate.OrLocal(replicas)) }

func (l *Limiter) withRate(rate ratelimit.Rate, err error) *Limiter {
	if err != nil {
		err = fmt.Errorf("simba: the limiter %.128q cannot have %w", l.name, err)
	}
	return &Limiter{client: l.client, name: l.name, rate: rate, invalid: cmp.Or(l.invalid, err)}
}

// Allow counts one call for key, which is any text, and returns nil. If the key has used up its rate, the
// error is a [*RateError], and nothing is counted.
//
// Any other error means that the call is not allowed either, but may have been counted. It matches
// [ErrUnavailable] if the store has failed, or has not answered within a renew interval.
func (l *Limiter) Allow(ctx context.Context, key string) error {
	return l.take(ctx, key, &ratelimit.Take{})
}

// Wait is like [Limiter.Allow], but waits for the key's next turn, and for a store that fails. It returns
// a [*RateError] as soon as it knows that the turn is after the deadline of ctx, or the limit of
// [WaitAtMost]. If the store has not decided by that limit, the error matches [ErrUnavailable].
//
// Each process serves its waiters in order, and the processes take turns.
//
// The turns do not depend on the distance from the store, because waiters book them in advance. A
// process that ends loses the turns that it has booked: those of up to a renew interval, or one.
func (l *Limiter) Wait(ctx context.Context, key string) error {
	if d, ok := waitLimitOf(ctx); ok {
		if err := checkWaitLimit(d); err != nil {
			return err
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, d, ErrUnavailable) // a late turn is refused before that
		defer cancel()
	}
	take := &ratelimit.Take{Waits: true, Within: math.MaxInt64}
	if deadline, ok := ctx.Deadline(); ok {
		take.Within = time.Until(deadline)
	}
	return l.take(ctx, key, take)
}

func (l *Limiter) take(ctx context.Context, key string, take *ratelimit.Take) error {
	c := l.client
	if err := cmp.Or(l.invalid, c.checkMayWait()); err != nil {
		return err
	}
	take.Key = ratelimit.Key{Lease: job.RateName(l.name, key), Rate: l.rate}
	began, limiters := c.beginWait(), c.limiters()
	answer, err := c.askAdmitted(ctx, limiters, take)
	outcome := access.Undecided
	switch a := answer.(type) {
	case ratelimit.Passed:
		if outcome = access.Passed; a.Local {
			outcome = access.PassedLocally
		}
	case ratelimit.Refused:
		outcome, err = access.Refused, &RateError{Name: l.name, RetryAfter: a.RetryAfter}
	case ratelimit.Failed:
		err = l.undecided(undecidedError{cause: errorOf(a.Err), storeFails: true})
	default:
		limiters.Tell(ratelimit.Cancel{Take: take})
		err = l.undecided(undecidedError{cause: err, last: c.view.Load().LastErr})
	}
	if !began.IsZero() && err != ErrClosed {
		(*c.waitObserver.Load())(access.Wait{Limiter: l.name, Outcome: outcome, Took: time.Since(began)})
	}
	return err
}

// undecided returns the error of a call that has neither passed nor been refused.
func (l *Limiter) undecided(e undecidedError) error {
	if e.cause == ErrClosed {
		return ErrClosed
	}
	e.name = l.name
	return &e
}

// undecidedError matches its cause, and last, which is the store's error from before a context was done.
type undecidedError struct {
	name        string
	cause, last error
	storeFails  bool
}

func (e *undecidedError) Error() string {
	return fmt.Sprintf("simba: the limiter %q has not allowed the call: %s", e.name, describe(e.cause, e.last))
}

func (e *undecidedError) Is(target error) bool { return e.storeFails && target == ErrUnavailable }

func (e *undecidedError) Unwrap() []error { return nonNil(e.cause, e.last) }

// startLimiters starts the actor of all limiters.
func (c *Client) startLimiters() actor.Ref {
	spawn := func(name string, b actor.Behavior) actor.Ref { return c.system.SpawnOn(c.session, name, b) }
	return spawn("limiters", ratelimit.New(ratelimit.Config{
		Session: c.session, Notes: c.notes, Params: c.params, View: c.view.Load, Wall: wallNanos, Spawn: spawn,
		Sink: c.events.Sink(eventlog.AboutClient),
	}))
}
