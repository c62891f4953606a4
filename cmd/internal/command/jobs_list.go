package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/listing"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/spf13/cobra"
)

const jobsHelp = `Show the schedules, their partitions, the names of simba once, and other jobs
that have failed or are paused. Those that need attention come first. Below the
table, each unresolved failure has its process, its tick or key, and its error.

With names, show those jobs, groups, sets or crontabs; a job with the name of a
command above needs "simba jobs -- NAME". SOURCE is the file and line of a job
of simba cron.

This only reads from the store, and works while all processes are down. A job
is overdue if a due run does not start, a run has held up the next for 12 hours,
the members of a group have died, or once --per has missed a period after a week
without gaps. It is unknown if the store has no current record of its runs. A
line below the table says why.

A due run may wait for a minute, or for six if it has a durable cron schedule. A
job is also overdue if a run has waited for a permit for 12 hours, or if
deployments keep restarting its delay. A time limit above 12 hours lets a run
hold up the next for longer, and a run that goes on past its limit counts as a
failure.

A job has the first state that applies: removed, paused, overdue, running,
waiting, retrying, failed, conflict, unknown, ok. It needs attention if it is
overdue, has a conflict, has failed, or has the pause of a removed line that it
may be an edit of. A failure counts until a run succeeds for that tick, or for
one that came after the failure was recorded.

A removed job is shown only by name. A group has the worst state of its
partitions. A failed task becomes ok when it keeps running. The result of a
frequent schedule that is not durable can lag by 45s, or by 10m on Kubernetes,
NATS and S3. Times are local, and the zone under WHEN is that of the schedule.

KIND is schedule, partition, once, group or other: a task, or a schedule that
keeps no record of its runs. A task is listed only while it is failed or paused.
A name of simba once shows as running only with --per.

--json prints an array of objects, sorted by name. Their fields include name,
kind, state, reason, leader, last_success, last_failure and next; the Go type
jobs.Job has all of them. error, failed_by and failed_key describe the last
failure, even after a success. Times that are not set are left out.

Without names, the command reads the records of all jobs, so a script that
asks often should name its jobs.`

const jobsExamples = `  simba jobs
  simba jobs --attention
  simba jobs report --json`

func (j *jobsCommands) listCommand() *cobra.Command {
	var attention bool
	cmd := j.command("jobs [NAME...]", "Show jobs and their failures; run, cancel, pause or forget them", jobsHelp, jobsExamples, namesOnly,
		func(ctx context.Context, names []string) error { return j.list(ctx, names, attention) })
	cmd.Flags().BoolVar(&attention, "attention", false, "show only jobs that need attention")
	return cmd
}

func (j *jobsCommands) list(ctx context.Context, names []string, onlyTroubled bool) error {
	return j.operate(ctx, func(op *jobs.Operator) error {
		all, err := op.ListWithSets(ctx, names...)
		if err == nil || errors.Is(err, jobs.ErrNotFound) {
			j.warnOfUnfinishedCopy(ctx, op)
		}
		if err == nil {
			err = op.AddSources(ctx, all)
		}
		if err != nil {
			return err
		}
		shown, troubled := all, listing.NeedingAttention(all)
		if onlyTroubled {
			shown = troubled
		}
		switch {
		case j.asJSON:
			err = printResult(true, append([]jobs.Job{}, shown...), "")
		case len(shown) == 0 && len(all) > 0:
			_, err = fmt.Println("No job needs attention.")
		default:
			err = listing.WriteJobs(os.Stdout, shown)
		}
		if err == nil && len(troubled) > 0 {
			return exit.With(exit.JobFailed, nil)
		}
		return err
	})
}

func (j *jobsCommands) warnOfUnfinishedCopy(ctx context.Context, op *jobs.Operator) {
	if unfinished, _ := op.HasUnfinishedCopy(ctx); unfinished { // the list is useful without this answer
		j.global.logger().Warn("simba: this store is incomplete, because a copy to it has not finished; run simba doctor")
	}
}

// suggestTimeout limits the search for similar names, which goes through all jobs.
const suggestTimeout = 2 * time.Second

// suggestJob returns "; did you mean ...?" if one of names is no job but similar to one, or else "".
func suggestJob(ctx context.Context, op *jobs.Operator, names []string) string {
	ctx, cancel := context.WithTimeout(ctx, suggestTimeout)
	defer cancel()
	all, _ := op.List(ctx) // it only serves a message
	var known []string
	for _, j := range all {
		if j.Kind != jobs.KindOther { // a pause of a wrong name leaves such a job
			known = append(known, j.Name)
		}
	}
	for _, name := range names {
		if near := nearestName(known, name); near != "" && !slices.Contains(known, name) {
			return fmt.Sprintf("; did you mean %q?", near)
		}
	}
	return ""
}

// nearestName returns the most similar of known: one with few changes, or else one that contains name.
func nearestName(known []string, name string) (nearest string) {
	const mostChanges, shortestPart = 2, 3
	name = strings.ToLower(name)
	best := mostChanges + 2
	for _, candidate := range known {
		lower := strings.ToLower(candidate)
		changes := distance(lower, name)
		switch {
		case changes <= mostChanges && changes < len(name):
		case len(name) >= shortestPart && strings.Contains(lower, name):
			changes = mostChanges + 1
		default:
			continue
		}
		if changes < best {
			best, nearest = changes, candidate
		}
	}
	return nearest
}
