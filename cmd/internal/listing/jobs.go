package listing

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/schedule/jobs"
)

// manyJobs is the number of jobs above which the output ends with a count.
const manyJobs = 20

// WriteJobs writes a table of jobs, followed by their failures, pauses and requests. Jobs that need
// attention come first.
func WriteJobs(w io.Writer, all []jobs.Job) error {
	if len(all) == 0 {
		_, err := fmt.Fprintln(w, "The store has no runs to list. simba status shows the tasks and locks that are held.")
		return err
	}
	troubled := NeedingAttention(all)
	others := slices.DeleteFunc(slices.Clone(all), jobs.Job.NeedsAttention)
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	header := "NAME\tKIND\tSTATE\tLEADER\tSUCCESS\tFAILURE\tATTEMPT\tNEXT\tWHEN"
	hasSources := slices.ContainsFunc(all, func(j jobs.Job) bool { return j.Source != "" })
	if hasSources {
		header += "\tSOURCE"
	}
	fmt.Fprintln(table, header)
	var lines []string
	for _, j := range slices.Concat(troubled, others) {
		row := cells(j)
		if hasSources {
			row = append(row, cmp.Or(Printable(j.Source), "-"))
		}
		fmt.Fprintln(table, strings.Join(row, "\t"))
		for _, detail := range details(j, len(all) <= manyJobs) {
			lines = append(lines, j.Name+": "+detail)
		}
	}
	lines = append(lines, pausedSets(all)...)
	if line := backlog(all); line != "" && len(all) > manyJobs {
		lines = append(lines, line)
	}
	switch {
	case len(all) <= manyJobs:
	case len(troubled) == 0:
		lines = append(lines, fmt.Sprintf("None of %d jobs needs attention.", len(all)))
	case len(others) > 0:
		const format = "Jobs that need attention: %d of %d. simba jobs --attention shows only these."
		lines = append(lines, fmt.Sprintf(format, len(troubled), len(all)))
	}
	if err := table.Flush(); err != nil || len(lines) == 0 {
		return err
	}
	_, err := fmt.Fprintf(w, "\n%s\n", strings.Join(lines, "\n"))
	return err
}

// pausedSets returns a line for each set of jobs that is paused as a whole.
func pausedSets(all []jobs.Job) (lines []string) {
	pauses, exempt := make(map[string]jobs.Pause), make(map[string]int)
	for _, j := range all {
		if !j.SetPause.Since.IsZero() {
			pauses[j.Set] = j.SetPause
			if j.Pause.Since.IsZero() {
				exempt[j.Set]++
			}
		}
	}
	for _, set := range slices.Sorted(maps.Keys(pauses)) {
		line := fmt.Sprintf("%s: since %s, %v", Printable(set), Time(pauses[set].Since.Local()), pauses[set])
		if exempt[set] > 0 {
			line += fmt.Sprintf("; jobs that were resumed by name, and run: %d", exempt[set])
		}
		lines = append(lines, line+"; it also holds new jobs, and simba jobs resume "+Printable(set)+" --all ends it")
	}
	return lines
}

// backlog sums up the jobs that wait for a permit, or returns "" if they hold up no tick. The records
// do not show why: the limit may be small, or the runs that have the permits may be stuck.
func backlog(all []jobs.Job) string {
	var waiting, heldUp int
	var oldest jobs.Job
	for _, j := range all {
		if j.Running && !j.Began.IsZero() && (oldest.Name == "" || j.Began.Before(oldest.Began)) {
			oldest = j
		}
		if j.State == jobs.Waiting {
			waiting++
			heldUp += j.HeldUp
		}
	}
	if heldUp == 0 {
		return ""
	}
	text := fmt.Sprintf("Jobs that wait for a permit: %d; ticks held up: %d.", waiting, heldUp)
	if oldest.Name != "" {
		text += fmt.Sprintf(" The oldest run is that of %s, since %s.", oldest.Name, Time(oldest.Began.Local()))
	}
	return text
}

// NeedingAttention returns the jobs that need attention, in the same order.
func NeedingAttention(all []jobs.Job) []jobs.Job {
	return slices.DeleteFunc(slices.Clone(all), func(j jobs.Job) bool { return !j.NeedsAttention() })
}

// cells returns a job's row of the table.
func cells(j jobs.Job) []string {
	attempt := "-"
	if j.Attempt > 0 {
		attempt = strconv.Itoa(j.Attempt)
	}
	when := j.When
	if j.Zone != "" && !strings.Contains(when, j.Zone) {
		when += " (" + j.Zone + ")"
	}
	return []string{
		j.Name, string(j.Kind), string(j.State), cmp.Or(Printable(j.Leader), "-"),
		Time(j.LastSuccess.Local()), Time(j.LastFailure.Local()), attempt, Time(j.Next.Local()),
		cmp.Or(Printable(when), "-"),
	}
}

// details returns what the table cannot say about a job. routine adds facts that need no action.
func details(j jobs.Job, routine bool) (lines []string) {
	isDelayed := j.State == jobs.OK && (strings.HasPrefix(j.Reason, job.InDelay) || j.Reason == job.MayWait)
	isRoutine := j.State == jobs.Waiting || isDelayed                // hundreds may wait for one limit, or one delay
	isNews := j.State != jobs.OK || isDelayed || j.Reason == j.Error // a line tells of dropped times
	if j.Reason != "" && (routine || !isRoutine) && isNews {
		lines = append(lines, string(j.State)+": "+Printable(j.Reason))
	}
	if j.Conflict != "" && j.State != jobs.Conflict {
		lines = append(lines, string(jobs.Conflict)+": "+Printable(j.Conflict))
	}
	unresolved := j.State == jobs.Failed || j.Unresolved || j.LastFailure.After(j.LastSuccess)
	if unresolved && j.Error != "" && j.Kind != jobs.KindGroup { // a group has the error of a partition
		lines = append(lines, failure(j))
		if j.Unresolved {
			const format = "the last success was for a different tick; to repeat this one: simba jobs run %s --tick %s"
			lines = append(lines, fmt.Sprintf(format, j.Name, j.FailedTick.Format(time.RFC3339Nano)))
		}
	}
	if routine && awaitsRetryOfTick(j) {
		pause := j.Next.Sub(j.LastFailure).Round(time.Millisecond)
		lines = append(lines, fmt.Sprintf("attempt %d is due %v after that failure", j.Attempt+1, pause))
	}
	if hasSetsLine := j.Pause.Set != "" && j.Pause.Confirmed; !j.Pause.Since.IsZero() && !hasSetsLine {
		lines = append(lines, fmt.Sprintf("since %s, %v", Time(j.Pause.Since.Local()), j.Pause))
	}
	if j.State == jobs.Paused && j.Running {
		lines = append(lines, "a run is still under way")
	}
	if j.Requests > 0 {
		lines = append(lines, fmt.Sprintf("requested runs without a result: %d", j.Requests))
	}
	if j.PeriodKey != "" && routine {
		lines = append(lines, "key of the last run with --per: "+Printable(j.PeriodKey))
	}
	return lines
}

// awaitsRetryOfTick reports whether j.Next is the retry of the tick that has failed last.
func awaitsRetryOfTick(j jobs.Job) bool {
	hasFailed := !j.Tick.IsZero() && j.FailedTick.Equal(j.Tick) && j.LastFailure.After(j.LastSuccess)
	return j.State == jobs.Retrying && j.Requests == 0 && hasFailed && j.Next.After(j.LastFailure)
}

// failure says where and why a job has failed. It indents further lines of the error.
func failure(j jobs.Job) string {
	text := "last failure"
	if j.FailedBy != "" {
		text += " on " + Printable(j.FailedBy)
	}
	if j.FailedKey != "" {
		text += ", key " + strconv.Quote(Printable(j.FailedKey))
	}
	if !j.FailedTick.IsZero() {
		text += ", tick " + j.FailedTick.Format(time.RFC3339Nano)
	}
	lines := strings.Split(strings.TrimSpace(j.Error), "\n")
	for i, line := range lines {
		lines[i] = Printable(line)
	}
	return text + ": " + strings.Join(lines, "\n    ")
}
