// Package exit has the exit codes of the command simba, and finds the one for an error.
package exit

import (
	"errors"
	"fmt"

	"github.com/simba-go/simba"
)

// Exit codes of simba itself. All but the first and the last are those of sysexits.h.
const (
	JobFailed   = 1  // simba jobs has found a failure
	Usage       = 64 // the command line is wrong
	BadCrontab  = 65 // the crontab has errors
	NotFound    = 66 // there is no such job, key or file
	NotLeading  = 68 // no process leads the name, or the leader does not obey
	Unavailable = 69 // the store cannot be used
	Software    = 70 // simba itself failed
	NotAcquired = 75 // another process has the lock, or the job is paused
	TermLost    = 76 // the term was lost while CMD ran
)

// Error is an error with the exit code of the process. If Err is nil, simba prints no message.
type Error struct {
	Code int   // from 0 to 255
	Err  error // may be nil
}

// Error returns the text of Err, or else the code.
func (e *Error) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.Err.Error()
}

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// ExitCode lets the library record how CMD has failed, for simba jobs run --wait.
func (e *Error) ExitCode() int { return e.Code }

// With returns err, which may be nil, with an exit code.
func With(code int, err error) *Error { return &Error{code, err} }

// Usagef returns an error about the command line.
func Usagef(format string, args ...any) error {
	return With(Usage, fmt.Errorf(format, args...))
}

// From adds the exit code that belongs to an error.
func From(err error) *Error {
	var (
		coded    *Error
		stopped  *SignalError
		name     *simba.NameError
		params   *simba.ParamsError
		open     *simba.OpenError
		ended    *simba.EndedError
		held     *simba.HeldError
		withheld *simba.WithheldError
	)
	switch {
	case errors.As(err, &coded):
		return coded
	case errors.As(err, &stopped):
		return With(stopped.Code(), nil) // the sender of the signal needs no message
	case errors.As(err, &name), errors.As(err, &params):
		return With(Usage, err)
	case errors.As(err, &open), errors.As(err, &withheld): // scripts take 75 to mean that another process does the work
		return With(Unavailable, err)
	case errors.As(err, &held), errors.Is(err, simba.ErrPaused):
		return With(NotAcquired, err)
	case errors.Is(err, simba.ErrNotAcquired): // the store has refused the lease, or has not answered
		return With(Unavailable, err)
	case errors.Is(err, simba.ErrNotDurable), errors.Is(err, simba.ErrUnfinishedCopy):
		return With(Unavailable, err)
	case errors.As(err, &ended):
		return With(TermLost, err)
	}
	return With(Software, err)
}

// FromStore blames the store for an error that has no exit code of its own.
func FromStore(err error) *Error {
	coded := From(err)
	if _, own := errors.AsType[*Error](err); !own && coded.Code == Software {
		coded.Code = Unavailable
	}
	return coded
}
