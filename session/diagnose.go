package session

import (
	"cmp"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// diagnose returns the answer to [Diagnose].
func (s *session) diagnose(ctx actor.Context, patience time.Duration) actor.Message {
	now := ctx.Now()
	switch failure := cmp.Or(s.lastErr, s.failedAttempts.Err); {
	case s.machine.State() == Closed:
		return &ClosedError{}
	case failure != nil:
		return failure
	case s.names.withheldUntil != 0 && now < s.names.withheldUntil:
		return &backend.WithheldError{For: s.names.withheldUntil.Sub(now)}
	case s.id == "", now.Sub(s.oldestCall(now)) >= patience:
		return errNoAnswer
	}
	return Done{}
}

// oldestCall returns when the oldest call without an answer was sent, or now if there is none. A
// release counts too, because the next attempt for its name waits for it.
func (s *session) oldestCall(now actor.Instant) actor.Instant {
	oldest := now
	for _, a := range s.names.attempts { //deterministic:ignore a minimum has no order
		if a.pending {
			oldest = min(oldest, a.sentAt)
		}
	}
	for _, i := range s.inspections { //deterministic:ignore a minimum has no order
		oldest = min(oldest, i.sentAt)
	}
	if release := s.names.releases.call; release.id != 0 {
		oldest = min(oldest, release.sentAt)
	}
	return oldest
}
