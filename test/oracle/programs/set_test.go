package programs_test

import "github.com/simba-go/simba"

// Package oracle leaves this file out for a commit that has no schedule sets.
func init() {
	features = append(features, feature{name: "set", start: startSet})
}

func startSet(r *replica) {
	var entries []simba.ScheduleEntry
	for _, name := range jobNames("set", 3) {
		entries = append(entries, simba.ScheduleEntry{
			Name:    name,
			When:    minutely,
			Options: r.schedule,
			Func:    r.work(name, runTime),
		})
	}
	check(must(r.ScheduleSet("reports")).Update(entries))
}
