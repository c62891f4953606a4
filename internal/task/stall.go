package task

import (
	"context"
	"fmt"

	"github.com/simba-go/simba/internal/watchdog"
)

// ErrStalled is the cause when the context of work was cancelled because its watchdog has expired.
var ErrStalled = watchdog.ErrStalled

// StalledResult returns what counts as the result of a function that has stalled, and then returned
// err. late says that its term was not valid any more.
func StalledResult(err error, late bool) error {
	_, panicked := err.(*PanicError)
	switch {
	case err == nil && late:
		return ErrStalled
	case err == nil, err == ErrStalled, panicked:
		return err
	}
	return &stalledError{err}
}

// stalledError matches ErrStalled and the function's own error.
type stalledError struct{ own error }

func (e *stalledError) Unwrap() []error { return []error{ErrStalled, e.own} }

func (e *stalledError) Error() string {
	if e.own == context.Canceled {
		return ErrStalled.Error()
	}
	return fmt.Sprintf("%v: %v", ErrStalled, e.own)
}
