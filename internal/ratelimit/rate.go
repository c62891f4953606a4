package ratelimit

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/backend"
)

// maxRefill is the longest time in which a key may regain its burst. Sums of a few such times neither
// overflow nor exceed the lifetime of a note.
const maxRefill = 2 * 366 * 24 * time.Hour

// Rate is a valid rate with its burst.
type Rate struct {
	period   time.Duration
	step     time.Duration // in which a key regains one call
	burst    int64
	replicas int64 // that share the rate while the store fails; zero if no call passes then
}

// NewRate returns the rate of n calls in the time per, of which burst may pass at the same time.
func NewRate(n int, per time.Duration, burst int) (Rate, error) {
	switch {
	case n < 1 || per <= 0:
		return Rate{}, fmt.Errorf("%d calls in %v: want at least 1 call, and a time above zero", n, per)
	case time.Duration(n) > per:
		return Rate{}, fmt.Errorf("%d calls in %v: want at most one call in a nanosecond", n, per)
	case burst < 1:
		return Rate{}, fmt.Errorf("a burst of %d: want at least 1", burst)
	}
	step := (per-1)/time.Duration(n) + 1 // rounded up, or the calls would exceed the rate
	if step > maxRefill/time.Duration(burst) {
		return Rate{}, fmt.Errorf("%d calls in %v with a burst of %d: want a rate that allows the burst within two years", n, per, burst)
	}
	return Rate{period: per, step: step, burst: min(int64(burst), backend.MaxCount)}, nil
}

// OrLocal returns the same rate for a process that uses one of so many shares while the store fails.
// Its share of the burst is rounded up.
func (r Rate) OrLocal(replicas int) (Rate, error) {
	switch {
	case replicas < 1:
		return Rate{}, fmt.Errorf("OrLocal(%d): want at least 1 replica", replicas)
	case r.step > maxRefill/time.Duration(replicas):
		return Rate{}, fmt.Errorf("OrLocal(%d): want a share of at least one call in two years", replicas)
	}
	r.replicas = int64(replicas)
	return r, nil
}

// Burst returns the most calls that may pass at the same time.
func (r Rate) Burst() int64 { return r.burst }

// HasShareFor reports whether so many calls fit into the share of a process.
func (r Rate) HasShareFor(calls int64) bool { return r.replicas > 0 && calls <= r.share().burst }

// share returns the rate of one process while the store fails.
func (r Rate) share() Rate {
	return Rate{step: r.step * time.Duration(r.replicas), burst: (r.burst-1)/r.replicas + 1}
}

// untilUsed returns the time until a key with the tally t has used at most so many calls. It is below
// zero by the time for which that has been so.
func (r Rate) untilUsed(t backend.Tally, used int64) time.Duration {
	steps := min(t.Used-used, int64(4*maxRefill/r.step)) // a faster rate may have written t
	return time.Duration(steps)*r.step - t.Elapsed
}

// wait returns the time until so many calls may pass, or zero. Those beyond the burst follow the others.
func (r Rate) wait(t backend.Tally, calls int64) time.Duration {
	afterForgetting := t.Left + r.untilUsed(backend.Tally{}, r.burst-max(calls, r.burst))
	return max(0, min(r.untilUsed(t, r.burst-calls), afterForgetting))
}

// quota describes a tally to the caller.
func (r Rate) quota(t backend.Tally) Quota {
	return Quota{Remaining: max(0, r.burst-t.Used), ResetAfter: r.wait(t, r.burst)}
}
