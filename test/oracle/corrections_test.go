//go:build linux

package oracle_test

import (
	"regexp"
	"slices"
)

// corrections lists the results that look worse than in a release, but are right.
var corrections = map[string][]correction{
	"f84adfac": {{
		scenarios: "fleet/first runs fail after an outage", measures: "warnings",
		reason: "the retry stays on the replica that has logged the failure, so that also logs the recovery",
	}},
}

// A correction accepts differences. Its regexps must match the whole name.
type correction struct {
	scenarios, measures string
	reason              string
}

func (c correction) matches(d difference) bool {
	return matchesWhole(c.measures, d.measure) && matchesWhole(c.scenarios, d.scenario)
}

func matchesWhole(pattern, name string) bool {
	return regexp.MustCompile("^(" + pattern + ")$").MatchString(name)
}

// accept returns the differences that no correction matches, and the corrections that match none.
func accept(worse []difference, list []correction) (regressions []difference, unused []correction) {
	regressions = slices.Clone(worse)
	for _, c := range list {
		if !slices.ContainsFunc(worse, c.matches) {
			unused = append(unused, c)
		}
		regressions = slices.DeleteFunc(regressions, c.matches)
	}
	return regressions, unused
}
