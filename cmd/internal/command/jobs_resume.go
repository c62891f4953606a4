package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/simba-go/simba/schedule/jobs"
	"github.com/spf13/cobra"
)

const jobsResumeHelp = `End the pause of NAME, and say whether a run will follow. One run makes up for
the ticks that have passed in the pause, even outside of the job's times. With
--skip-missed, the job waits for its next tick or retry. If a leader cannot skip
runs, the command exits with 68, and the job stays paused.

A schedule's retry still runs with --skip-missed if it is not due yet.
To drop it too, leave the job paused until that retry is due.

Requested runs follow in both cases; simba jobs cancel removes them.

A line of simba cron --failover always skips the times of a pause. Its waiting
retry counts as a requested run, but --skip-missed drops it.

With --all, it undoes pause --all. Jobs that were paused separately stay paused.
Resuming a job by its name also exempts it from the current pause of its set.
That pause ends when all jobs that are left in the set have been resumed.

--json prints an object with the fields name, was_paused and requests (those
that now follow). After a pause, it adds missed (none, runs, skipped or unknown)
and next, if that is known. With --all, the fields are those of pause --all.`

// jobsResume has the flags of simba jobs resume.
type jobsResume struct {
	*jobsCommands
	options jobs.ResumeOptions
	all     bool
}

func (c *jobsCommands) resumeCommand() *cobra.Command {
	j := &jobsResume{jobsCommands: c}
	cmd := j.command("resume NAME", "End a pause", jobsResumeHelp,
		"  simba jobs resume report\n  simba jobs resume report --skip-missed", oneName, j.run)
	cmd.Flags().BoolVar(&j.options.SkipMissed, "skip-missed", false,
		"drop the ticks and retries that were due in the pause")
	cmd.Flags().BoolVar(&j.all, "all", false, "resume the jobs of the crontab or set NAME")
	return cmd
}

func (j *jobsResume) run(ctx context.Context, args []string) error {
	name := args[0]
	if j.all {
		return j.changeSet(ctx, name, "resumed", func(op *jobs.Operator) (jobs.SetChange, error) {
			change, err := op.ResumeSet(ctx, name, j.options)
			if err == nil && len(change.Jobs) > 0 {
				j.printKeptRetries(ctx, op, name)
			}
			return change, err
		})
	}
	return j.operate(ctx, func(op *jobs.Operator) error {
		r, err := op.Resume(ctx, name, j.options)
		if err != nil {
			return err
		}
		text := "%q was not paused."
		if r.WasPaused {
			text = "%q is resumed."
		}
		found, err := op.List(ctx, name) // the pause has ended even if this fails
		isRemoved := err == nil && found[0].State == jobs.Removed
		if !r.WasPaused && errors.Is(err, jobs.ErrNotFound) && len(namesInSet(ctx, op, name)) > 0 {
			fmt.Fprintf(os.Stderr, "simba: %q is a crontab or a set of schedules; add --all to resume its jobs\n", name)
		}
		err = printResult(j.asJSON, struct {
			Name string `json:"name"`
			jobs.Resumption
		}{name, r}, text, name)
		if isRemoved {
			printRemoval(found[0])
		} else if !j.asJSON {
			printWhatFollows(name, r)
		}
		if r.WasPaused {
			j.printKeptRetries(ctx, op, name)
		}
		return err
	})
}

// printKeptRetries names on standard error the jobs whose retries --skip-missed has not dropped.
func (j *jobsResume) printKeptRetries(ctx context.Context, op *jobs.Operator, name string) {
	if !j.options.SkipMissed || j.asJSON {
		return
	}
	found, _ := op.ListWithSets(ctx, name) // the pause has ended even if this fails
	var names []string
	for _, job := range found {
		if job.State == jobs.Retrying && job.Kind != jobs.KindGroup {
			names = append(names, job.Name)
		}
	}
	if len(names) > 0 {
		fmt.Fprintf(os.Stderr, "simba: a waiting retry still follows for %s; see simba help jobs resume\n",
			firstNames(names))
	}
}

// printWhatFollows says on standard error which runs follow the end of a pause.
func printWhatFollows(name string, r jobs.Resumption) {
	say := func(format string, args ...any) { fmt.Fprintf(os.Stderr, "simba: "+format+"\n", args...) }
	next := r.Next.Local().Format(time.DateTime + " MST")
	switch {
	case r.Missed == jobs.MissedRuns:
		say("a run follows, unless it is too late for the job's limits: one was due at %s", next)
	case r.Missed == jobs.MissedSkipped && r.Requests > 0:
		say("the missed runs are skipped")
	case r.Missed == jobs.MissedSkipped:
		say("the missed runs are skipped; the job waits for its next tick")
	case r.Missed == jobs.MissedUnknown:
		say("if the job has a schedule and a tick has passed in the pause, a run follows")
	case !r.Next.IsZero():
		say("no run was missed; the next one is due at %s", next)
	}
	if r.Requests > 0 {
		say("requested runs that follow: %d; simba jobs cancel %s cancels them", r.Requests, name)
	}
}
