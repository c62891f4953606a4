package command

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/output"
)

// outcome says how CMD has ended. Its methods decide what that means, for all commands.
type outcome struct {
	exit     child.Exit
	ending   child.Ending
	err      error        // why CMD did not start, or could not be stopped properly
	lost     error        // why the term was lost, or would have been lost soon
	handover bool         // CMD was stopped because of a signal to simba, simba stepdown or a time limit
	cause    error        // of the handover
	strict   bool         // a run that leaves processes behind is unfinished
	stderr   *output.Tail // nil unless a failure is recorded with it
}

// unfinished returns nil only if CMD has done its work. Many programs exit with 0 after SIGTERM, so
// that code does not count if CMD was stopped. Only this decides what the store records.
func (o outcome) unfinished() error {
	if err := o.taskError(); err != nil || !o.strict || o.ending.Leftovers == 0 {
		return err
	}
	return exit.With(128+int(syscall.SIGTERM), errors.New("the work is unfinished, because CMD has left processes behind"))
}

// taskError is like unfinished, for run and share. They record nothing, and a further run would
// leave processes behind again, so for these the warning is enough.
func (o outcome) taskError() error {
	if o.handover {
		return fmt.Errorf("CMD was stopped: %w", o.cause)
	}
	if err := o.error(); err != nil || o.ending.Signal == 0 {
		return withStderr(err, o.stderr)
	}
	return exit.With(128+int(o.ending.Signal), fmt.Errorf("the work is unfinished, because the processes of CMD have received a signal (%v)", o.ending.Signal))
}

// error returns the exit code of CMD as an error, nil for 0, unless simba has a failure to report.
func (o outcome) error() error {
	var start *child.StartError
	switch {
	case o.lost != nil:
		return exit.With(exit.TermLost, o.lost)
	case errors.As(o.err, &start):
		return exit.With(start.Code, o.err)
	case o.err != nil && o.exit.Code == 0:
		return exit.From(o.err)
	case o.err != nil || o.exit.Code != 0:
		return exit.With(o.exit.Code, o.err)
	}
	return nil
}

// mayFollowSignal reports whether the exit code is one that programs have after SIGTERM.
func (o outcome) mayFollowSignal() bool {
	return o.exit.Code == 0 || o.exit.Code == 128+int(syscall.SIGTERM)
}

// typedInterrupt reports whether the user has typed ^C or ^\, which reached only CMD.
func (o outcome) typedInterrupt() bool { return o.exit.Interrupted || o.ending.Typed }
