package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/listing"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/spf13/cobra"
)

const jobsPauseHelp = `Keep the runs of NAME from starting, on all processes and across restarts. NAME
is a schedule, a task of simba run, a group, a partition or a name of simba once.
With --all, NAME is a crontab or a set of schedules, including the jobs that it
gets later.

A job is paused while its own pause or that of its set is in force. Neither
command changes the other one.

A scheduled run that is under way goes on; simba stepdown --now stops it. After
the pause, one run makes up for the ticks in between, unless you resume with
--skip-missed, or the job is a line of simba cron --failover. A task without a
schedule is stopped. simba once exits with 75, unless its key is complete.

The leader keeps its lease during the pause, and simba jobs run exits with 75. A
schedule that is not durable makes up only for the ticks of its current term. If
the command exits with 68, the pause stays stored.

The command returns when each leader has confirmed the pause. --json prints an
object with the fields name, by, reason, since, group and confirmed, and with
--for also until.

With --all, --json prints an object with the fields name, kept (the jobs with
their own pause) and jobs (the others).`

// jobsPause has the flags of simba jobs pause.
type jobsPause struct {
	*jobsCommands
	length duration
	reason string
	all    bool
}

func (c *jobsCommands) pauseCommand() *cobra.Command {
	j := &jobsPause{jobsCommands: c}
	cmd := j.command("pause NAME", "Keep runs from starting", jobsPauseHelp, "  simba jobs pause report --for 2h --reason 'database repair'", oneName, j.run)
	cmd.Flags().Var(&j.length, "for", "end the pause after this time (default no limit)")
	cmd.Flags().StringVar(&j.reason, "reason", "", "`TEXT` of up to 150 characters that simba jobs shows")
	cmd.Flags().BoolVar(&j.all, "all", false, "pause all jobs of the crontab or set NAME")
	return cmd
}

func (j *jobsPause) run(ctx context.Context, args []string) error {
	if j.given("for") && j.length <= 0 {
		return exit.Usagef("--for: want more than zero")
	}
	name, options := args[0], jobs.PauseOptions{For: time.Duration(j.length), Reason: j.reason}
	if j.all {
		return j.changeSet(ctx, name, "paused", func(op *jobs.Operator) (jobs.SetChange, error) {
			change, err := op.PauseSet(ctx, name, options)
			if err != nil {
				return change, err
			}
			running := runningJobs(ctx, op, func(job jobs.Job) bool { return job.Set == name })
			if len(running) > 0 {
				fmt.Fprintf(os.Stderr, "simba: runs that are under way go on: %s; simba stepdown JOB --now stops one\n",
					firstNames(running))
			}
			return change, nil
		})
	}
	return j.operate(ctx, func(op *jobs.Operator) error {
		found, err := op.List(ctx, name)
		unknown := errors.Is(err, jobs.ErrNotFound)
		if err != nil && !unknown {
			return err
		}
		if unknown || found[0].Kind == jobs.KindOther && found[0].Leader == "" {
			if err := refuseSet(ctx, op, name); err != nil {
				return err
			}
		}
		p, err := op.Pause(ctx, name, options)
		switch {
		case err != nil:
			return err
		case unknown:
			hint := cmp.Or(suggestJob(ctx, op, args), "; check the name")
			fmt.Fprintf(os.Stderr, "simba: the store has no other record of %q, and no process leads it%s\n", name, hint)
		case found[0].State == jobs.Removed:
			printRemoval(found[0])
		case found[0].Kind == jobs.KindOnce:
			if found[0].Running {
				fmt.Fprintln(os.Stderr, "simba: a run that is under way goes on")
			}
		case len(runningJobs(ctx, op, func(job jobs.Job) bool { return job.Name == name }, name)) > 0:
			fmt.Fprintf(os.Stderr, "simba: a run that is under way goes on; simba stepdown %s --now stops it\n", name)
		}
		if p.Reason != j.reason {
			fmt.Fprintln(os.Stderr, "simba: the reason was changed, to hide a possible secret or to fit its note")
		}
		return printResult(j.asJSON, struct {
			Name string `json:"name"`
			jobs.Pause
		}{name, p}, "%q is %v.", name, p)
	})
}

// printRemoval says that the pause of a job has no effect. An edited line runs under a new name.
func printRemoval(j jobs.Job) {
	fmt.Fprintf(os.Stderr, "simba: %q does not run: %s; simba jobs lists the current jobs\n", j.Name, listing.Printable(j.Reason))
}

// runningJobs lists names, and returns the wanted jobs that have a run under way.
// Call it after their pause, because a run may start until that is confirmed.
func runningJobs(ctx context.Context, op *jobs.Operator, isWanted func(jobs.Job) bool, names ...string) (running []string) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	found, err := op.List(ctx, names...)
	if err != nil && !errors.Is(err, jobs.ErrNotFound) { // the pause has still succeeded
		fmt.Fprintln(os.Stderr, "simba: cannot tell whether a run is under way; see simba jobs")
	}
	for _, j := range found {
		if j.Running && isWanted(j) {
			running = append(running, j.Name)
		}
	}
	return running
}

// refuseSet returns an error that names the jobs of name, if their records show that it is a set.
func refuseSet(ctx context.Context, op *jobs.Operator, name string) error {
	names := namesInSet(ctx, op, name)
	if len(names) == 0 {
		return nil
	}
	return exit.Usagef("nothing was paused: %q is a crontab or a set of schedules; "+
		"add --all, or pause its jobs one by one: %s", name, firstNames(names))
}
