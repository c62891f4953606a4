package command

import (
	"context"
	"errors"
	"time"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/human"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/spf13/cobra"
)

// While a requested run of a line of simba cron --failover waits for its retry, NEXT in simba jobs is
// that retry if it precedes the line's next time.

const jobsRunHelp = `Make the leader of the schedule or scheduled partition NAME run it now, or after
the current run. The run has the attempts and the timeout of the schedule, does
not move the times of --rate or --cron, and happens once even if the leader
changes.

The command returns when the leader has accepted the request. Otherwise it
withdraws the request. Interrupting --wait does not stop the run; simba jobs
cancel keeps it from starting. A cancelled run gives the exit code 1.
A job holds up to eight requested runs, or six if its name is very long. A
further request exits with 75.

--tick last is the last scheduled tick, even if it has failed, or was too late
to start. Ticks that a pause has skipped do not count. During a run, it is the
tick of that run. To repeat a failure, it is safer to give the tick that simba
jobs shows for it. If the last run or the last failure stood for several ticks,
a request for its tick repeats them all. Any other time, or a tick in doubt,
stands only for itself. With simba cron, a successful run replaces the waiting
retry of its tick.

With simba cron --failover, or before a schedule's first tick, an earlier
request without --tick also counts as a tick. If --failover has dropped several
times together, --tick last is the first of them.

--tick takes a time in RFC 3339, such as 2027-01-31T03:00:00Z, or a local time
as simba jobs prints it: "2027-01-31 04:00", or 04:00:00 for today.

--json prints an object with the fields name, id, tick, state (accepted,
started, succeeded, failed or cancelled), attempt, error and exit_code.`

// jobsRun has the flags of simba jobs run.
type jobsRun struct {
	*jobsCommands
	tick string
	wait bool
}

func (c *jobsCommands) runCommand() *cobra.Command {
	j := &jobsRun{jobsCommands: c}
	cmd := j.command("run NAME", "Run a schedule now", jobsRunHelp, "  simba jobs run report --tick last --wait", oneName, j.run)
	cmd.Flags().StringVar(&j.tick, "tick", "", "the `TIME` that the run is for, such as 2027-01-31T03:00:00Z, or last for the last tick (default now)")
	cmd.Flags().BoolVar(&j.wait, "wait", false, "wait for the result of the run")
	return cmd
}

func (j *jobsRun) run(ctx context.Context, args []string) error {
	name, opts := args[0], jobs.RunOptions{Wait: j.wait}
	if j.given("tick") && j.tick != "last" {
		var err error
		if opts.Tick, err = parseTick(j.tick); err != nil {
			return err
		}
	}
	return j.operate(ctx, func(op *jobs.Operator) error {
		if j.tick == "last" {
			found, err := op.List(ctx, name)
			if err != nil {
				return err
			}
			if opts.Tick = found[0].Tick; opts.Tick.IsZero() {
				return exit.Usagef("--tick last: the store has no tick of %q; give a time", name)
			}
		}
		r, err := op.Run(ctx, name, opts)
		tick := r.Tick.Format(time.RFC3339Nano)
		switch {
		case errors.Is(err, jobs.ErrRunFailed), errors.Is(err, jobs.ErrCancelled):
			if j.asJSON {
				err = errors.Join(err, printResult(true, r, ""))
			}
			return exit.With(max(r.ExitCode, exit.JobFailed), err)
		case err != nil:
			return err
		case j.wait:
			return printResult(j.asJSON, r, "The run of %q for %s has succeeded.", name, tick)
		}
		return printResult(j.asJSON, r, "The leader of %q has accepted a run for %s.", name, tick)
	})
}

// parseTick reads the value of --tick.
func parseTick(text string) (time.Time, error) {
	tick, err := human.ParseTime(text, time.Now())
	if err == nil && tick.Unix() <= 0 {
		err = errors.New("want a time after 1970")
	}
	if err != nil {
		return tick, exit.Usagef("--tick: invalid time %.64q: %v", text, err)
	}
	return tick, nil
}
