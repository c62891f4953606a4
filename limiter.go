package simba

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/client/eventlog"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/ratelimit"
	"github.com/simba-go/simba/internal/ratelimit/counter"
)

// ErrRateLimited means that a key has used up its rate. The error itself is a [*RateError].
var ErrRateLimited = errors.New("simba: the rate is used up")

// Quota describes a key after a call. During an outage, it describes the share of [Limiter.OrLocal].
type Quota struct {
	// Remaining is the number of calls that may pass now.
	Remaining int
	// ResetAfter is the time until the key has its whole burst again.
	ResetAfter time.Duration
}

// RateError means that a key of the limiter Name has used up its rate. It matches [ErrRateLimited].
type RateError struct {
	Name string
	// RetryAfter is the time until the key has a turn for the calls, and above zero. A different caller
	// may take that turn first.
	RetryAfter time.Duration
	Quota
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
// Redis, PostgreSQL, MySQL, SQLite and the memory store count the calls themselves, in one round trip
// and by their own clock. The other stores keep the count under a lease. There a call takes two round
// trips, the wall clocks of the processes must roughly agree, and a crash can block a key for a lease
// duration. On all stores, the calls of one process share their round trips.
//
// A key is one small record, which expires after the key has regained its burst. The store and the log
// get only a hash of the key, and neither simba jobs nor simba status shows it. The metric
// simba_limiter_wait_duration_seconds has the waits and refusals of each name.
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
// A limit is its name and per, so limiters with different periods count separately. A key keeps the
// number of calls that it has used, so a different n or burst applies immediately. But a key is never
// blocked for longer than the rate of its last call would need to regain all calls. If callers use
// different rates, as during a rollout, their calls together keep the highest rate and the largest burst.
//
// A call may pass late if the store's answer or the process is delayed: by per/n, by 100 ms, or by twice
// the store's last round trip, whichever is longest. The calls of that time can join those of the next
// period. A store that loses its data may allow one further burst.
func (c *Client) Limiter(name string, n int, per time.Duration, burst int) *Limiter {
	l := &Limiter{client: c, name: name, invalid: c.checkName(name)}
	return l.withRate(ratelimit.NewRate(n, per, burst))
}

// OrLocal returns the same limiter for callers that prefer too many calls to none. While the store
// fails, or takes longer than a fifth of the renew interval, this process allows one of so many shares
// of the rate and the burst. The rate is then no guarantee.
//
// The share of the burst is rounded up, and each new process brings its own. The store does not learn
// of those calls, and an n above the share needs the store. Where a count needs a lease, the share also
// applies to a key that a crash has blocked, and while a new or restarted store grants none.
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
// [ErrUnavailable] if the store has failed, or has not answered within a renew interval or the limit of
// [WaitAtMost].
func (l *Limiter) Allow(ctx context.Context, key string) error {
	_, err := l.AllowN(ctx, key, 1)
	return err
}

// AllowN is like [Limiter.Allow] for n calls, of which it counts all or none. n must not exceed the
// burst. With 0, it only looks at the key. It also returns the quota beside a [*RateError].
func (l *Limiter) AllowN(ctx context.Context, key string, n int) (Quota, error) {
	if err := l.checkCalls(n); err != nil {
		return Quota{}, err
	}
	return l.take(ctx, key, ratelimit.Take{Calls: int64(n)})
}

// Wait is like [Limiter.Allow], but waits for the key's next turn, and for a store that fails. It returns
// a [*RateError] as soon as it knows that the turn is after the deadline of ctx, or the limit of
// [WaitAtMost]. If the store has not decided by that limit, the error matches [ErrUnavailable].
//
// Each process serves its waiters in order, and the processes take turns.
//
// The turns do not depend on the distance from the store, because waiters book them in advance. If a
// waiter leaves, its turn passes to the next one, or returns to the key unless a different process has
// booked a later one. A process that ends loses the turns that it has booked: those of up to a renew
// interval, or that of one waiter.
func (l *Limiter) Wait(ctx context.Context, key string) error { return l.WaitN(ctx, key, 1) }

// WaitN is like [Limiter.Wait] for n calls, which pass together. n must not exceed the burst.
//
// It books its turn when the first of those calls is near, so that smaller waiters cannot keep it out.
// Other callers then wait behind it, and a crash loses all n calls.
func (l *Limiter) WaitN(ctx context.Context, key string, n int) error {
	if err := l.checkCalls(n); err != nil {
		return err
	}
	_, err := l.take(ctx, key, ratelimit.Take{Calls: int64(n), Waits: true})
	return err
}

// Refund gives n calls back to key, for example after a further limit has refused them. A key never gets
// more than its burst. Do not repeat it after an error, because the store may have carried it out.
//
// It has no effect while waiters have booked turns in advance, because those cannot move. A different
// process may go on to refuse the key for a fifth of the renew interval, and its waiters may sleep
// for two lease durations.
func (l *Limiter) Refund(ctx context.Context, key string, n int) error {
	if err := l.checkCalls(n); err != nil {
		return err
	}
	_, err := l.take(ctx, key, ratelimit.Take{Calls: -int64(n)})
	return err
}

// Reset gives key its whole burst again. It reaches other processes as [Limiter.Refund] does, and is
// safe to repeat. A waiter that has booked its turn may still wait for it.
func (l *Limiter) Reset(ctx context.Context, key string) error {
	_, err := l.take(ctx, key, ratelimit.Take{Calls: -backend.MaxCount})
	return err
}

func (l *Limiter) checkCalls(n int) error {
	if l.invalid == nil && (n < 0 || int64(n) > l.rate.Burst()) {
		return fmt.Errorf("simba: the limiter %q cannot count %d calls together: want 0 to its burst of %d", l.name, n, l.rate.Burst())
	}
	return l.invalid
}

func (l *Limiter) take(ctx context.Context, key string, take ratelimit.Take) (quota Quota, _ error) {
	c := l.client
	if err := cmp.Or(l.invalid, c.checkMayWait()); err != nil {
		return quota, err
	}
	take.Key = ratelimit.Key{Name: job.RateName(l.name, key), Rate: l.rate}
	limit, hasLimit := waitLimitOf(ctx)
	if hasLimit {
		if err := checkWaitLimit(limit); err != nil {
			return quota, err
		}
	}
	began := c.beginWait()
	answer, err := l.ask(ctx, take, limit)
	if answer == nil && hasLimit && ctx.Err() == nil && !take.Waits && take.Calls >= 0 && l.rate.HasShareFor(take.Calls) {
		take.Local = true
		answer, err = l.ask(ctx, take, 0)
	}
	outcome := access.Undecided
	switch a := answer.(type) {
	case ratelimit.Passed:
		if outcome, quota = access.Passed, quotaOf(a.Quota); a.Local {
			outcome = access.PassedLocally
		}
	case ratelimit.Refused:
		outcome, quota = access.Refused, quotaOf(a.Quota)
		err = &RateError{Name: l.name, RetryAfter: a.RetryAfter, Quota: quota}
	case ratelimit.Failed:
		err = l.undecided(take, undecidedError{cause: errorOf(a.Err), storeFails: true})
	default:
		err = l.undecided(take, undecidedError{cause: err, last: c.view.Load().LastErr})
	}
	if !began.IsZero() && err != ErrClosed && take.Calls > 0 {
		(*c.waitObserver.Load())(access.Wait{Limiter: l.name, Outcome: outcome, Took: time.Since(began)})
	}
	return quota, err
}

// ask returns the actor's answer, or the error of a caller that has left. limit is zero for none.
func (l *Limiter) ask(ctx context.Context, take ratelimit.Take, limit time.Duration) (actor.Message, error) {
	if limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, ErrUnavailable) // a late turn is refused before that
		defer cancel()
	}
	take.Within = math.MaxInt64
	if deadline, ok := ctx.Deadline(); ok && take.Waits {
		take.Within = time.Until(deadline)
	}
	limiters := l.client.limiters()
	answer, err := l.client.askAdmitted(ctx, limiters, &take)
	if err != nil {
		limiters.Tell(ratelimit.Cancel{Take: &take})
		return nil, err
	}
	return answer, nil
}

func quotaOf(q ratelimit.Quota) Quota { return Quota{int(q.Remaining), q.ResetAfter} }

// undecided returns the error of a call that has neither passed nor been refused.
func (l *Limiter) undecided(take ratelimit.Take, e undecidedError) error {
	if e.cause == ErrClosed {
		return ErrClosed
	}
	e.name, e.takesBack = l.name, take.Calls < 0
	return &e
}

// undecidedError matches its cause, and last, which is the store's error from before a context was done.
type undecidedError struct {
	name        string
	cause, last error
	storeFails  bool
	takesBack   bool
}

func (e *undecidedError) Error() string {
	if e.takesBack {
		return fmt.Sprintf("simba: the limiter %q may not have given the calls back: %s", e.name, describe(e.cause, e.last))
	}
	return fmt.Sprintf("simba: the limiter %q has not allowed the call: %s", e.name, describe(e.cause, e.last))
}

func (e *undecidedError) Is(target error) bool { return e.storeFails && target == ErrUnavailable }

func (e *undecidedError) Unwrap() []error { return nonNil(e.cause, e.last) }

// startLimiters starts the actor of all limiters.
func (c *Client) startLimiters() actor.Ref {
	return c.system.SpawnOn(c.session, "limiters", ratelimit.New(ratelimit.Config{Counter: c.counter(), Params: c.params}))
}

// startCounter starts the actor that carries out the counts of all limiters.
func (c *Client) startCounter() actor.Ref {
	spawn := func(name string, b actor.Behavior) actor.Ref { return c.system.SpawnOn(c.session, name, b) }
	return spawn("counter", counter.New(counter.Config{
		Session: c.session, Store: c.store, Notes: c.notes, Params: c.params, View: c.view.Load, Wall: wallNanos,
		Spawn: spawn, Sink: c.events.Sink(eventlog.AboutClient),
	}))
}
