package status

import (
	_ "embed" // for the table of jobs
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/schedule/jobs"
)

//go:embed jobs.html
var jobsSource string

// The methods below are for the template.

// JobsSummary says whether anything is wrong with the jobs. It has no title if there are none.
func (v *view) JobsSummary() summary {
	list := v.Jobs
	for _, s := range v.Unrecorded() {
		list.Total++
		if s.Token != 0 && s.Failing && !s.Paused {
			list.Attention++
		}
	}
	var facts []string
	if list.Paused > 0 {
		facts = append(facts, number(list.Paused)+" paused")
	}
	if list.Unknown > 0 {
		facts = append(facts, number(list.Unknown)+" unknown")
	}
	facts = append([]string{number(list.Total) + " in all"}, facts...)
	text := strings.Join(facts, ", ")
	if list.behindRuns > 0 {
		text += "; ticks held up by a run: " + number(list.behindRuns)
	}
	if list.heldUp > 0 {
		text += "; ticks held up by a limit: " + number(list.heldUp)
	}
	switch {
	case list.Attention == 1:
		return summary{Level: bad, Title: "1 job needs attention", Text: text}
	case list.Attention > 1:
		return summary{Level: bad, Title: number(list.Attention) + " jobs need attention", Text: text}
	case v.Total.ConfigErrors > 0:
		return summary{Level: warning, Title: "The configuration needs attention", Text: text}
	case list.Error != "":
		return summary{Level: warning, Title: "The state of jobs is not known"}
	case list.Total == 0:
		return summary{}
	case list.behindRuns+list.heldUp > 0:
		return summary{Level: warning, Title: "No job needs attention, but runs are late", Text: text}
	case list.Unknown > 0 || list.Total > v.Jobs.Total:
		return summary{Level: neutral, Title: "No job is known to have failed", Text: text}
	}
	return summary{Level: good, Title: "No job needs attention", Text: text}
}

// JobsAreOld reports whether the page should say when the jobs were read.
func (v *view) JobsAreOld() bool {
	return !v.Jobs.Time.IsZero() && v.Time.Sub(v.Jobs.Time) > 5*time.Second
}

// Unrecorded returns the listed schedules of this process that the table of jobs does not describe,
// for example because the store cannot keep their records.
func (v *view) Unrecorded() []simba.ScheduleSnapshot {
	return slices.DeleteFunc(slices.Clone(v.Client.Schedules), func(s simba.ScheduleSnapshot) bool {
		return v.Jobs.recorded[s.Name]
	})
}

// JobLevel returns how an operator should take the state of a job.
func (v *view) JobLevel(j jobs.Job) level {
	switch {
	case j.State == jobs.Overdue, j.State == jobs.Failed:
		return bad
	case j.NeedsAttention(), !j.Pause.Since.IsZero() && !j.Pause.Confirmed, j.State != jobs.Paused && j.HeldUp > 0:
		return warning
	case j.State == jobs.Paused, j.State == jobs.Unknown:
		return neutral
	}
	return good
}

// NextRun says when a job runs next, or returns "" if that is not known.
func (v *view) NextRun(j jobs.Job) string {
	switch {
	case j.Next.IsZero():
		return ""
	case j.State == jobs.Paused && (j.Pause.Until.IsZero() || j.Next.Before(j.Pause.Until)):
		return "none during the pause"
	case j.Next.After(v.Time):
		return "due in " + v.Until(j.Next)
	}
	return "due " + v.Ago(j.Next) + " ago"
}

// Unresolved reports whether the error of a job still counts. A group is left out, because
// it only repeats the error of a partition.
func (v *view) Unresolved(j jobs.Job) bool {
	counts := j.State == jobs.Failed || j.Unresolved || j.LastFailure.After(j.LastSuccess)
	return j.Error != "" && j.Kind != jobs.KindGroup && counts
}

// SameErrorAs returns the first listed partition of j's group that has j's error, or "" if that is j.
func (v *view) SameErrorAs(j jobs.Job) string {
	if j.Kind != jobs.KindPartition || !v.Unresolved(j) {
		return ""
	}
	own, _ := group.ParseName(j.Name)
	for _, other := range v.Jobs.Rows {
		if other.Name == j.Name {
			break
		}
		if lease, _ := group.ParseName(other.Name); lease.Group == own.Group && other.Error == j.Error && v.Unresolved(other) {
			return other.Name
		}
	}
	return ""
}
