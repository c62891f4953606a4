package runner

import (
	"cmp"
	"io"
	"os"

	"github.com/simba-go/simba/cmd/internal/output"
)

// recordedErrorSize is how many bytes of an error's text a record takes. If its note has less room,
// the middle is left out. The record has no control characters.
//
// To record it, the command's standard error is a pipe. A daemon cannot write to that pipe after
// simba has exited.
const recordedErrorSize = 600

// A stderrError is the failure of a run with the end of CMD's standard error. Records and logs show
// both. The message with which simba exits has only err, because the user has seen the output.
type stderrError struct {
	err error
	end string
}

func (e *stderrError) Error() string { return e.err.Error() + ": " + e.end }
func (e *stderrError) Unwrap() error { return e.err }

// withStderr adds as much of tail to err as a record has room for. Both may be nil.
func withStderr(err error, tail *output.Tail) error {
	if err == nil || tail == nil {
		return err
	}
	end := tail.Text(recordedErrorSize - len(err.Error()) - len(": "))
	if end == "" {
		return err
	}
	return &stderrError{err, end}
}

// teeStderr returns the standard error for CMD, which reaches that of simba and a tail. The caller
// calls flush when CMD has ended. Without RecordStderr, file and tail are nil.
func (r *Runner) teeStderr() (file *os.File, tail *output.Tail, flush func()) {
	if !r.RecordStderr {
		return nil, nil, func() {}
	}
	tail = output.NewTail(output.HidingVariables(r.HidePassword, os.Environ()))
	pipe, err := output.NewPipe(tail, cmp.Or[io.Writer](r.Stderr, os.Stderr))
	if err != nil {
		r.Log.Warn("simba: cannot record the standard error of CMD", "err", err)
		return nil, nil, func() {}
	}
	return pipe.File, tail, func() { pipe.Close(r.Signals.KillRequested) }
}
