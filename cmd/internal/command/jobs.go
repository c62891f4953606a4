package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/user"
	"slices"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/spf13/cobra"
)

const jobsExitCodes = `Exit codes of simba jobs:
  1      a job needs attention: it is overdue, has a conflict or has failed, or
         it has the pause of a removed line that it may be an edit of
  64     the command line is wrong
  66     the store has no such job or key
  68     no process leads NAME, or its leader has not confirmed the request
  69     the store is unavailable, or the outcome is unknown
  75     the job is paused or in use, or has too many requested runs
With run --wait, a failed run gives the exit code of its CMD, or 1.`

// jobsCommands has the flags of simba jobs and its commands.
type jobsCommands struct {
	*app
	asJSON bool
	given  func(flag string) bool // of the command that runs
	names  []string               // its arguments
}

func (a *app) jobsCommand() *cobra.Command {
	j := &jobsCommands{app: a}
	list := j.listCommand()
	list.GroupID = groupInspect
	list.AddCommand(j.runCommand(), j.cancelCommand(), j.pauseCommand(), j.resumeCommand(), j.forgetCommand())
	return list
}

// command returns a command with what simba jobs and its commands have in common.
func (j *jobsCommands) command(
	use, short, long, example string, args cobra.PositionalArgs, f func(context.Context, []string) error,
) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, Long: long, Example: example, Args: args, RunE: runE(f),
		Annotations: map[string]string{endOfHelp: jobsExitCodes}, ValidArgsFunction: cobra.NoFileCompletions,
		PreRun: func(cmd *cobra.Command, names []string) { j.given, j.names = cmd.Flags().Changed, names },
	}
	cmd.Flags().BoolVar(&j.asJSON, "json", false, "print JSON")
	return cmd
}

// operate is like [app.operate], and suggests a job if the store does not know a name.
func (j *jobsCommands) operate(ctx context.Context, f func(*jobs.Operator) error) error {
	return j.app.operate(ctx, func(op *jobs.Operator) error {
		err := f(op)
		if errors.Is(err, jobs.ErrNotFound) || errors.Is(err, jobs.ErrNoLeader) {
			return fmt.Errorf("%w%s", err, suggestJob(ctx, op, j.names))
		}
		return err
	})
}

// operate calls f with an operator of the store, which must exist, and gives its error an exit code.
func (a *app) operate(ctx context.Context, f func(*jobs.Operator) error) error {
	c, err := a.connectReadOnly(ctx)
	if err != nil {
		return err
	}
	err = operatorError(ctx, f(a.operator(c)))
	if closing := c.disconnect(a.signals); closing != nil {
		a.global.logger().Warn("simba: the store was not closed", "err", closing)
	}
	return err
}

// operator returns an operator whose label is user@host, unless the user has given --id.
func (a *app) operator(c *connection) *jobs.Operator {
	options := a.global.options()
	u, userErr := user.Current()
	host, hostErr := os.Hostname()
	if userErr == nil && hostErr == nil {
		if label := simba.WithLabel(u.Username + "@" + host); simba.CheckOptions(label) == nil {
			options = slices.Insert(options, 0, label)
		}
	}
	if limit := c.location.LimitLease(a.global.lease); limit < a.global.lease {
		options = append(options, simba.WithLease(limit))
	}
	return jobs.New(c.store, options...)
}

func operatorError(ctx context.Context, err error) error {
	if _, own := err.(*exit.Error); own || err == nil {
		return err
	}
	code := exit.FromStore(err).Code
	_, notConfirmed := errors.AsType[*jobs.NotConfirmedError](err)
	switch {
	case errors.Is(err, simba.ErrUnknownOutcome):
		code = exit.Unavailable
	case notConfirmed, errors.Is(err, jobs.ErrNoLeader):
		code = exit.NotLeading
	case errors.Is(err, jobs.ErrInvalid):
		code = exit.Usage
	case errors.Is(err, jobs.ErrNotFound):
		code = exit.NotFound
	case errors.Is(err, jobs.ErrBusy), errors.Is(err, simba.ErrPaused):
		code = exit.NotAcquired
	}
	if stopped, ok := errors.AsType[*exit.SignalError](context.Cause(ctx)); ok {
		code = stopped.Code() // the message stays, because it says what remains of the request
	}
	return exit.With(code, err)
}

// printResult prints value as JSON, or else a line of text.
func printResult(asJSON bool, value any, format string, args ...any) (err error) {
	if asJSON {
		e := json.NewEncoder(os.Stdout)
		e.SetIndent("", "  ")
		return e.Encode(value)
	}
	_, err = fmt.Printf(format+"\n", args...)
	return err
}
