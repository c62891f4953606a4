package listing

import (
	"slices"
	"strings"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/job"
)

// findSets separates the leases that make processes members of sets from the others. The jobs of a
// set stay among the others. known are the names of sets that count even without members.
func findSets(holders []simba.Holder, held map[string]bool, known []string) (sets []*Group, others []simba.Holder) {
	for _, name := range known {
		if named(sets, name) == nil {
			sets = append(sets, &Group{name: name})
		}
	}
	for _, h := range holders {
		name, _ := job.Stem(h.Name)
		if !strings.HasPrefix(h.Name, name+":simba.seat.") && !strings.HasPrefix(h.Name, name+":simba.crontab.") {
			others = append(others, h)
			continue
		}
		if named(sets, name) == nil {
			sets = append(sets, &Group{name: name})
		}
		named(sets, name).member(h)
	}
	slices.SortFunc(sets, func(a, b *Group) int { return strings.Compare(a.name, b.name) })
	for _, h := range others {
		if set := setOf(sets, h.Name); set != nil && held[job.RunsName(h.Name)] { // a lock has no runs
			set.add(h)
		}
	}
	return sets, others
}

// SchedulesBelow returns the led schedules that would be the jobs of a set with this name, if the
// leases show no such set. A replica that rests after a stall is no member, but still runs jobs.
func (l Leases) SchedulesBelow(name string) (schedules []string) {
	if named(l.sets, name) != nil {
		return nil
	}
	prefix := job.InSet(name, "")
	for _, h := range l.others {
		if strings.HasPrefix(h.Name, prefix) && l.held[job.RunsName(h.Name)] {
			schedules = append(schedules, h.Name)
		}
	}
	return schedules
}

// setOf returns the one of the sorted sets whose name is the longest start of a job's, or nil.
func setOf(sets []*Group, name string) *Group {
	for _, set := range slices.Backward(sets) {
		if strings.HasPrefix(name, job.InSet(set.name, "")) {
			return set
		}
	}
	return nil
}

// withoutJobsOf removes the rows of the jobs that the sets count.
func withoutJobsOf(sets []*Group, rows []row) []row {
	counted := make(map[simba.Holder]bool)
	for _, set := range sets {
		for _, h := range set.owned {
			counted[h] = true
		}
	}
	return slices.DeleteFunc(rows, func(r row) bool { return counted[r.Holder] })
}
