package scheduleset

import (
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/schedule"
)

// A job that this process does not list, and that keeps a leader, shows that the lists differ. The
// client's [schedule.NewComparer] finds an entry with different times; different options go unnoticed.

const (
	// longestDifference is how long lists may differ without a warning, as they do in a deployment.
	longestDifference = 10 * time.Minute
	// warningPause is the time between two warnings about one job.
	warningPause = time.Hour
	// leastScanPause is the shortest time between two searches for the jobs of other processes.
	leastScanPause = 5 * time.Minute
	// scanPausePerJob limits the searches: all members together list about one job in this time.
	scanPausePerJob = time.Second
)

// differences has what a set knows about the jobs that only other processes list.
type differences struct {
	suspects map[string]suspect // the unlisted jobs that have had a leader so far
	scanFrom actor.Instant      // the pause before the next search counts from here
}

type suspect struct {
	since  schedule.Moment // when it was found
	warnAt actor.Instant
}

// isScanDue reports whether to search for jobs that this process has never listed.
func (s *set) isScanDue(now actor.Instant) bool {
	d := &s.differences
	if d.scanFrom == 0 || len(s.members) < 2 {
		d.scanFrom = now
	}
	jobs := time.Duration(len(s.entries.wanted) * len(s.members))
	if now.Sub(d.scanFrom) < max(leastScanPause, jobs*scanPausePerJob) {
		return false
	}
	d.scanFrom = now
	return true
}

// dueSuspects returns the jobs that have been unlisted for too long, and when each was found.
func (s *set) dueSuspects(now actor.Instant) map[string]schedule.Moment {
	suspects, due := make(map[string]suspect), make(map[string]schedule.Moment)
	for _, name := range slices.Sorted(maps.Keys(s.entries.unlisted)) {
		v, ok := s.differences.suspects[name]
		if !ok || s.entries.running[name] != nil { // its last run here may take long
			v = suspect{since: s.Wall(), warnAt: now.Add(longestDifference)}
		}
		if suspects[name] = v; !now.Before(v.warnAt) {
			due[name] = v.since
		}
	}
	s.differences.suspects = suspects
	return due
}

// warnOfDifferences logs one warning for the jobs that a retirement has found in a different list.
func (s *set) warnOfDifferences(now actor.Instant, found []listedElsewhere) {
	found = slices.DeleteFunc(found, func(f listedElsewhere) bool { return !s.entries.unlisted[f.name] })
	for _, f := range found {
		v := s.differences.suspects[f.name]
		v.warnAt = now.Add(warningPause)
		s.differences.suspects[f.name] = v
	}
	if len(found) > 0 {
		s.Log(ListsDiffer{Set: s.Name, Name: found[0].name, Holder: found[0].holder, Jobs: len(found)})
	}
}

// listedElsewhere is a job that a different process leads and lists.
type listedElsewhere struct{ name, holder string }

// judge reads from the record of a suspect whether its holder lists it.
func (r *retirement) judge(name, holder, text string) {
	switch record, ok := schedule.ParseRecord(text); {
	case !ok || record.Set != r.Name: // only its name begins like those of the set
		r.open[name] = false
	case record.Running && record.Began < r.suspects[name]: // a removed job may finish its run
	default:
		r.elsewhere = append(r.elsewhere, listedElsewhere{name, holder})
	}
}
