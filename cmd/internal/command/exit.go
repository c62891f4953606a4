package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/redact"
	"github.com/simba-go/simba/internal/redact/hide"
)

// Exit codes of simba itself. All but the last are those of sysexits.h.
const (
	exitUsage       = 64 // the command line is wrong
	exitNotLeading  = 68 // no process leads the name, or the leader does not obey
	exitUnavailable = 69 // the store cannot be used
	exitSoftware    = 70 // simba itself failed
	exitNotAcquired = 75 // another process has the lock, or the job is paused
	exitTermLost    = 76 // the term was lost while CMD ran
)

// exitCodes is the last section of the help texts.
const exitCodes = `Exit codes:
  64     the command line is wrong
  66     simba jobs does not know the job or key
  68     no process holds NAME, or its leader has not confirmed a request
  69     the store is unavailable, or refuses or withholds leases
  70     simba itself failed
  75     CMD did not run: another process has the lock, or the job is paused
  76     the term was lost while CMD ran
  126    CMD cannot be executed
  127    CMD was not found
  128+N  simba or CMD was ended by signal N
All other codes are those of CMD.`

// exitError is an error with the exit code of the process. If err is nil, simba prints no message.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

func (e *exitError) Unwrap() error { return e.err }

func usagef(format string, args ...any) error {
	return &exitError{exitUsage, fmt.Errorf(format, args...)}
}

// toExitError adds the exit code that belongs to an error.
func toExitError(err error) *exitError {
	var (
		exit     *exitError
		stopped  *signalError
		name     *simba.NameError
		params   *simba.ParamsError
		open     *simba.OpenError
		ended    *simba.EndedError
		held     *simba.HeldError
		withheld *simba.WithheldError
	)
	switch {
	case errors.As(err, &exit):
		return exit
	case errors.As(err, &stopped):
		return &exitError{stopped.code(), nil} // the sender of the signal needs no message
	case errors.As(err, &name), errors.As(err, &params):
		return &exitError{exitUsage, err}
	case errors.As(err, &open), errors.As(err, &withheld): // scripts take 75 to mean that another process does the work
		return &exitError{exitUnavailable, err}
	case errors.As(err, &held), errors.Is(err, simba.ErrPaused):
		return &exitError{exitNotAcquired, err}
	case errors.Is(err, simba.ErrNotAcquired): // the store has refused the lease, or has not answered
		return &exitError{exitUnavailable, err}
	case errors.As(err, &ended):
		return &exitError{exitTermLost, err}
	}
	return &exitError{exitSoftware, err}
}

// report prints err on one line and returns the exit code. An error without an exit code comes from cobra, which
// has found a mistake in the command line. The passwords in args are hidden.
func report(w io.Writer, err error, args ...string) int {
	if err == nil {
		return 0
	}
	exit := &exitError{exitUsage, err}
	errors.As(err, &exit)
	if exit.err != nil {
		hidden := errors.New(redact.Arguments(exit.err.Error(), args))
		fmt.Fprintln(w, "simba: "+shortened(oneLine(hidden)))
	}
	return exit.code
}

// shortened leaves out the middle of a long message, which may quote any argument.
func shortened(text string) string {
	const most = 2000
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most/2]+" ... "+text[len(text)-most/2:], "")
}

// oneLine returns the text of err for a terminal: on one line, and without control characters.
func oneLine(err error) string {
	text := strings.TrimPrefix(err.Error(), "simba: ")
	return hide.Controls(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == '\n' }), "; "))
}

// signalOr returns the signal that has cancelled ctx, or err if it was not cancelled by a signal.
func signalOr(ctx context.Context, err error) error {
	var stopped *signalError
	if errors.As(context.Cause(ctx), &stopped) {
		return stopped
	}
	return err
}
