package session

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/wait/backoff"
	"github.com/simba-go/simba/term"
)

// Params are the durations that a client uses. [Defaults] derives all of them from Lease.
type Params struct {
	// Lease is how long the store keeps a session without a renewal.
	Lease time.Duration
	// RenewInterval is the time from one renewal to the next. If it does not fit twice into the
	// local validity of the lease, the session renews more often.
	RenewInterval time.Duration
	// Drift is the largest relative difference between the rates of this machine's clock and the
	// store's, in [0, 0.5).
	Drift float64
	// Margin makes the local deadline earlier, in addition to Drift.
	Margin time.Duration
	// RetryJitter is the longest random delay between two attempts to acquire a lease. It is added
	// to half a RenewInterval.
	RetryJitter time.Duration
	// MinBackoff is the shortest delay before the session repeats a failed call.
	MinBackoff time.Duration
	// ResendAfter is the time after which a renewal without an answer is sent again, until it times
	// out. Zero means that it is sent once.
	ResendAfter time.Duration
}

// Defaults returns the default parameters for a lease of this duration.
func Defaults(lease time.Duration) Params {
	renew := lease / 3
	return Params{
		Lease:         lease,
		RenewInterval: renew,
		Drift:         0.01,
		Margin:        50 * time.Millisecond,
		RetryJitter:   renew / 2,
		MinBackoff:    min(100*time.Millisecond, renew),
	}
}

// maxLease is small enough that sums of a few durations do not overflow.
const maxLease = math.MaxInt64 / 4

// Validate returns nil, or a [*ParamsError] with every broken rule (R48). It checks a rule about
// several values only if each of them is valid by itself.
func (p Params) Validate() error {
	var broken []error
	require := func(ok bool, format string, args ...any) bool {
		if !ok {
			broken = append(broken, fmt.Errorf(format, args...))
		}
		return ok
	}
	leaseOK := require(p.Lease > 0 && p.Lease <= maxLease,
		"the lease is %v; it must be above zero and at most %v", p.Lease, time.Duration(maxLease))
	renewOK := require(p.RenewInterval > 0, "the renew interval is %v; it must be above zero", p.RenewInterval)
	backoffOK := require(p.MinBackoff > 0, "the minimum back-off is %v; it must be above zero", p.MinBackoff)
	marginOK := require(p.Margin >= 0, "the margin is %v; it must not be negative", p.Margin)
	driftOK := require(p.Drift >= 0 && p.Drift < 0.5, "the drift is %v; it must be at least 0 and below 0.5", p.Drift)
	require(p.RetryJitter >= 0 && p.RetryJitter <= maxLease,
		"the retry jitter is %v; it must not be negative and at most %v", p.RetryJitter, time.Duration(maxLease))
	if leaseOK && renewOK {
		require(p.RenewInterval <= p.Lease/2, "the renew interval %v does not fit twice into the lease %v; it must be at most %v",
			p.RenewInterval, p.Lease, p.Lease/2)
	}
	if renewOK && backoffOK {
		require(p.MinBackoff <= p.RenewInterval, "the minimum back-off %v is longer than the renew interval %v; it must be at most that",
			p.MinBackoff, p.RenewInterval)
		require(p.ResendAfter == 0 || p.MinBackoff <= p.ResendAfter && p.ResendAfter <= p.RenewInterval/2,
			"renewals are resent after %v; want from the minimum back-off, %v, to half of the renew interval, %v",
			p.ResendAfter, p.MinBackoff, p.RenewInterval/2)
	}
	if leaseOK && renewOK && marginOK && driftOK {
		local := p.ClockBound().LocalValidity(p.Lease)
		require(local > p.RenewInterval,
			"a lease of %v with drift %v and margin %v can be relied on for %v, which must be more than the renew interval %v",
			p.Lease, p.Drift, p.Margin, max(0, local), p.RenewInterval)
	}
	if len(broken) == 0 {
		return nil
	}
	return &ParamsError{Broken: broken}
}

// ClockBound returns the bound with which the session computes its local deadline.
func (p Params) ClockBound() term.ClockBound {
	return term.ClockBound{Drift: p.Drift, Margin: p.Margin}
}

// backoff returns a random delay before a failed call is repeated. failures is 0 after the first
// failure in a row, 1 after the second, and so on. The longest delay is twice MinBackoff at first,
// and doubles with each failure up to RenewInterval. The shortest delay is half the longest, but at
// least MinBackoff. The delay is random so that many clients do not call at the same time when the
// store is available again.
func (p Params) backoff(ctx actor.Context, failures int) time.Duration {
	upper := p.Pause(min(failures, 61) + 1)
	lower := max(p.MinBackoff, upper/2)
	return lower + time.Duration(ctx.Random(int64(upper-lower)+1))
}

// Pause returns the pause of an election or a group after a number of failures in a row. It doubles from MinBackoff to
// RenewInterval.
func (p Params) Pause(failures int) time.Duration {
	return backoff.Pause(p.MinBackoff, p.RenewInterval, failures)
}

// ParamsError reports invalid [Params]. Broken has one error for each broken rule.
type ParamsError struct{ Broken []error }

// Error lists all broken rules in one line.
func (e *ParamsError) Error() string {
	texts := make([]string, len(e.Broken))
	for i, err := range e.Broken {
		texts[i] = err.Error()
	}
	return "simba: invalid parameters: " + strings.Join(texts, "; ")
}

// Unwrap returns the broken rules.
func (e *ParamsError) Unwrap() []error { return e.Broken }
