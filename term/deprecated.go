package term

import (
	"time"

	"github.com/simba-go/simba/actor"
)

// Bound is a former name.
//
// Deprecated: Use [ClockBound].
type Bound = ClockBound

// ShortError is a former name.
//
// Deprecated: Use [InsufficientTimeError].
type ShortError = InsufficientTimeError

// Limit is a former name.
//
// Deprecated: Use [CapDeadline].
func Limit(t *Term, at actor.Instant) { CapDeadline(t, at) }

// Until is a former name.
//
// Deprecated: Use [ExpiresAt].
func Until(t *Term) actor.Instant { return ExpiresAt(t) }

// Local is a former name.
//
// Deprecated: Use [ClockBound.LocalValidity].
func (b ClockBound) Local(remaining time.Duration) time.Duration { return b.LocalValidity(remaining) }

// Latch is a former name.
//
// Deprecated: Use [Deadline.MarkPassed].
func (d *Deadline) Latch() { d.MarkPassed() }
