package scenario

import (
	"slices"

	"github.com/simba-go/simba/sim"
)

// Tell is a former name.
//
// Deprecated: Use [Scenario.Run].
func (s *Scenario) Tell(chooser sim.Chooser, log func(sim.Entry)) (*sim.Cluster, error) {
	return s.Run(chooser, log)
}

// ByTitle returns the scenario with a title such as "the long pause", or nil.
//
// Deprecated: Use [Find].
func ByTitle(title string) *Scenario { return Find(title) }

// Stories returns the scenarios that violate no invariant.
//
// Deprecated: Use [All].
func Stories() []*Scenario {
	return slices.DeleteFunc(All(), func(s *Scenario) bool { return len(s.Violated) > 0 })
}

// Outside returns the scenarios that break an assumption of leases.
//
// Deprecated: Use [All].
func Outside() []*Scenario {
	return slices.DeleteFunc(All(), func(s *Scenario) bool { return len(s.Violated) == 0 })
}

// nameOfTitle maps the former titles of scenarios to their names.
var nameOfTitle = map[string]string{
	"the long pause":              "long-pause",
	"the slow answer":             "slow-answer",
	"the lost acquire":            "lost-acquire",
	"the deaf task":               "ignored-cancel",
	"the rolling deploy":          "rolling-deploy",
	"the failover that lost data": "lost-data",
	"the clock that is too slow":  "slow-clock",
	"the clock that jumps":        "clock-jump",
}
