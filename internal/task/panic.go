package task

import (
	"errors"
	"fmt"
	"runtime/debug"
)

// PanicError is a panic of a callback, a task or an executor.
type PanicError struct {
	Name  string // of the election
	What  string // OnElected, OnRevoked, task or executor
	Value any    // the argument of panic
	Stack []byte // stack trace of the goroutine
}

// Error names the function that panicked and the value, without the stack.
func (e *PanicError) Error() string {
	return fmt.Sprintf("simba: %s of %q panicked: %v", e.What, e.Name, e.Value)
}

// Unwrap returns Value if it is an error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

// ErrHandover is the cause when the context of a task or OnElected was cancelled because a handover has
// begun.
var ErrHandover = errors.New("simba: the term is being handed over")

// ErrStoppedEarly is the result of a run that stops for a handover before its context is cancelled.
// It matches [ErrHandover].
var ErrStoppedEarly = fmt.Errorf("%w, and the next leader repeats this run", ErrHandover)

// ErrGoexit is the result of a callback or task that has called runtime.Goexit.
var ErrGoexit = errors.New("simba: a callback or task ended its goroutine instead of returning")

// Protect calls f, and returns a [*PanicError] if it panics.
func Protect(name, what string, f func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &PanicError{Name: name, What: what, Value: v, Stack: debug.Stack()}
		}
	}()
	return f()
}
