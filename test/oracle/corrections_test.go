//go:build linux

package oracle_test

import (
	"regexp"
	"slices"
)

// corrections lists the results that look worse than in a release, but are right.
var corrections = map[string][]correction{"130a2857": sinceV05, "72b83594": sinceV06}

var sinceV06 = []correction{
	{
		scenarios: `close/(short|endless) run|((plain|durable)\+lock|lock\+\w+)/deployment|(task|share)\+lock/.*`,
		measures:  `seconds of Close`,
		reason:    "Close lets work under a lock's context finish, instead of aborting it immediately",
	},
}

var sinceV05 = []correction{
	{
		scenarios: `lock\+(distant|timing)/deployment|share\+lock/.*`,
		measures:  `seconds of Close`,
		reason:    "Close ends long work under a lock's context and succeeds, instead of failing earlier",
	},
	{
		scenarios: `monitor/busy jobs, cas`,
		measures:  `false outages`,
		reason:    "a store with costly writes keeps the budget of v0.6, which 20 minutely jobs exceed",
	},
	{
		scenarios: `(task|share)\+once/.*`,
		measures:  `work done: .*`,
		reason:    "a draining Once ends with its task's term, instead of overlapping with the next leader",
	},
	{
		scenarios: `durable\+timing/stall`,
		measures:  `warnings`,
		reason:    "the jobs repeat their calls and report their recovery, instead of stopping silently",
	},
	{
		scenarios: `batch\+timing/stall`,
		measures:  `store calls: .*`,
		reason:    "the batch does its work, instead of waiting forever",
	},
	{
		scenarios: `((plain|durable)\+lock|lock\+(cas|delay|distant|semaphore|set|timing))/deployment`,
		measures:  `seconds to resume: .*`,
		reason:    "Close stops long work under a lock's context, so the next tick is further away",
	},
	{
		scenarios: `((frequent|batch)\+lock|lock\+timing)/deployment|(task|share)\+lock/failure`,
		measures:  `work done: .*|warnings`,
		reason:    "Close stops long work under a lock's context, and reports the stopped run",
	},
	{
		scenarios: `task\+share/failure`,
		measures:  `store calls: writes`,
		reason:    "the failures of a task and the members of a group are recorded for simba jobs",
	},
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
