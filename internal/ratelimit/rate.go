package ratelimit

import (
	"fmt"
	"time"
)

// maxRefill is the longest time in which a key may regain its burst. Sums of a few such times neither
// overflow nor exceed the lifetime of a note.
const maxRefill = 2 * 366 * 24 * time.Hour

// Rate is a valid rate with its burst.
type Rate struct {
	step      time.Duration // what one call adds to the debt of its key
	credit    time.Duration // a call may pass while the debt is at most this
	localStep time.Duration // replaces step while the store fails; zero if no call passes then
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
	return Rate{step: step, credit: time.Duration(burst-1) * step}, nil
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
	r.localStep = r.step * time.Duration(replicas)
	return r, nil
}

func (r Rate) hasLocalShare() bool { return r.localStep > 0 }
