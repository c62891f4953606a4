package listing

import (
	"slices"
	"strings"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/job"
)

// findSets separates the leases that make processes members of sets from the others. The jobs of a
// set stay among the others.
func findSets(holders []simba.Holder) (sets []*Group, others []simba.Holder) {
	held := make(map[string]bool, len(holders))
	for _, h := range holders {
		held[h.Name] = true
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
