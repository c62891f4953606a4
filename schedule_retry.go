package simba

import (
	"time"

	"github.com/simba-go/simba/internal/job"
)

// Permanent marks the error of a run as one that a retry cannot cure. A schedule with [Retry] then
// gives the tick up, with an error in the log, and continues with the next tick.
//
// The result has the text of err, and wraps it. It may be wrapped in turn, and it overrides a
// [RetryAfter] in the same error. It is nil if err is nil. Without Retry, or if a handover has
// cancelled the run, the mark has no effect.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return &job.PermanentError{Err: err}
}

// RetryAfter marks the error of a run with the pause before the next attempt, such as a server's
// Retry-After. In a schedule with [Retry], d replaces that one back-off, even if the leader changes.
// The attempt counts towards the limit, and [RetryWithin] applies. Later ticks wait for a tick's
// retry, so limit a d that comes from outside. A d below a millisecond means a millisecond.
//
// The result has the text of err, and wraps it. It may be wrapped in turn. It is nil if err is nil.
// Without Retry, or if a handover has cancelled the run, the mark has no effect.
func RetryAfter(d time.Duration, err error) error {
	if err == nil {
		return nil
	}
	return &job.RetryAfterError{Pause: d, Err: err}
}
