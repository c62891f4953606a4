package runner

import (
	"sync"
	"time"

	"github.com/simba-go/simba"
)

// runLimit says how long CMD may run in a term.
type runLimit struct {
	term  *simba.Term
	grace time.Duration

	mu       sync.Mutex
	deadline time.Time // of the term, as last seen
	graceEnd time.Time // set once the store has ended the term
}

// remaining returns how long CMD may still run.
//
// Until the deadline, no other process can have the lease, so CMD may use this time, also to end after SIGTERM. If the store
// reports that the lease is lost, another process may be running CMD already, even before the deadline. It would not help to
// kill CMD at once, so CMD gets the grace. But it ends at the deadline that the term had: simba free gives the lease to another
// process after that.
func (limit *runLimit) remaining() time.Duration {
	if left := limit.term.Remaining(); left > 0 {
		limit.mu.Lock()
		limit.deadline = time.Now().Add(left)
		limit.mu.Unlock()
		return left
	}
	switch limit.term.Reason() {
	case simba.ReasonTakenOver, simba.ReasonSessionExpired:
		return limit.graceLeft()
	}
	return 0
}

func (limit *runLimit) graceLeft() time.Duration {
	limit.mu.Lock()
	defer limit.mu.Unlock()
	if limit.graceEnd.IsZero() {
		limit.graceEnd = time.Now().Add(limit.grace)
		if !limit.deadline.IsZero() && limit.deadline.Before(limit.graceEnd) {
			limit.graceEnd = limit.deadline
		}
	}
	return time.Until(limit.graceEnd)
}

// lost returns an error if the term has ended involuntarily.
func (limit *runLimit) lost() error {
	if limit.term.Reason().Voluntary() {
		return nil
	}
	return limit.term.EnsureValid(0)
}
