package exit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
)

// SignalError is the cause of a context that a signal has cancelled.
type SignalError struct {
	Signal syscall.Signal // that this process has received
}

// Error names the signal.
func (s *SignalError) Error() string { return fmt.Sprintf("stopped by a signal (%v)", s.Signal) }

// Code returns the exit code that a shell reports for a process that the signal has ended.
func (s *SignalError) Code() int { return 128 + int(s.Signal) }

// BySignal returns the error for a signal that this process has received.
func BySignal(s os.Signal) *SignalError { return &SignalError{Signal: s.(syscall.Signal)} }

// SignalOr returns the signal that has cancelled ctx, or err if it was not cancelled by a signal.
func SignalOr(ctx context.Context, err error) error {
	var stopped *SignalError
	if errors.As(context.Cause(ctx), &stopped) {
		return stopped
	}
	return err
}
