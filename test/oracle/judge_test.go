//go:build linux

package oracle_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// results has the measures of each scenario, from one round. A missing measure is zero. The name of
// a measure is "KIND" or "KIND: DETAIL".
type results map[string]map[string]float64

// A rule says which changes of a value are worse.
type rule struct {
	increase, decrease bool
	fraction, amount   float64 // tolerated together
}

// The tolerances come from the variation of one version over 8 seeds:
//
//   - Work done, noticed failures and exit codes do not vary.
//   - Other counts vary by up to 4 warnings and 1 error, in under 5% of the scenarios.
//   - Times vary by up to 0.8 s for 99% of the measures, and at most by 2.1 s.
//   - Reads and writes vary by up to 12 calls for 95% of the measures, and at most by 55.
var (
	more     = rule{increase: true}
	fewer    = rule{decrease: true}
	changed  = rule{increase: true, decrease: true}
	slower   = rule{increase: true, amount: 2}
	shorter  = rule{decrease: true, amount: 0.5}
	shifted  = rule{increase: true, decrease: true, amount: 0.1}
	costlier = rule{increase: true, fraction: 0.05, amount: 20}
)

func (r rule) isWorse(before, after float64) bool {
	tolerance := before*r.fraction + r.amount
	return r.increase && after > before+tolerance || r.decrease && after < before-tolerance
}

// rules has the rule for each kind of measure.
var rules = map[string]rule{
	"work done":             fewer,
	"attempts":              fewer,
	"seconds of a pause":    shifted,
	"jobs shown":            fewer,
	"jobs left":             more,
	"step-downs undone":     more,
	"overlaps":              more,
	"out of order":          more,
	"repeated ticks":        more,
	"silent skips":          more,
	"seconds to resume":     slower,
	"seconds to spread":     slower,
	"seconds of an outage":  {increase: true, amount: 15}, // the head start of the former leaders
	"seconds of a batch":    slower,
	"seconds of Close":      slower,
	"errors of Close":       more,
	"exit code":             changed,
	"false outages":         more,
	"ignored timeouts":      more,
	"attention":             more,
	"failures noticed":      fewer,
	"keys cut":              more,
	"seconds for a key":     shorter,
	"seconds for a cleanup": shorter,
	"events":                changed,
	"warnings":              more,
	"alerts":                more,
	"store calls":           costlier,
}

// A difference is one measure of a scenario, with its values in each round.
type difference struct {
	scenario, measure string
	before, after     []float64
	corrected         bool // a correction matches it
}

// differences returns all measures of the scenarios that both versions have, without values.
func differences(before, after results) (all []difference) {
	for _, scenario := range slices.Sorted(maps.Keys(before)) {
		if after[scenario] == nil {
			continue
		}
		measures := maps.Clone(before[scenario])
		maps.Copy(measures, after[scenario])
		for _, measure := range slices.Sorted(maps.Keys(measures)) {
			all = append(all, difference{scenario: scenario, measure: measure})
		}
	}
	return all
}

// stillWorse adds a round to the differences, and returns those that are worse with it.
func stillWorse(suspects []difference, before, after results) (worse []difference) {
	for _, d := range suspects {
		d.before = append(d.before, before[d.scenario][d.measure])
		d.after = append(d.after, after[d.scenario][d.measure])
		if d.isWorse() || d.corrected && len(d.before) < roundsForAMean {
			worse = append(worse, d)
		}
	}
	return worse
}

// isWorse reports whether each value of the new version is worse than each value of the old one.
// For a corrected result, it compares the means.
func (d difference) isWorse() bool {
	kind, _, _ := strings.Cut(d.measure, ":")
	r, ok := rules[kind]
	if !ok {
		panic(fmt.Sprintf("the measure %q has no rule", d.measure))
	}
	if d.corrected {
		// A value that varies, or is near the tolerance, must not make its correction look unused.
		r.fraction, r.amount = r.fraction/2, r.amount/2
		return r.isWorse(mean(d.before), mean(d.after))
	}
	for _, before := range d.before {
		for _, after := range d.after {
			if !r.isWorse(before, after) {
				return false
			}
		}
	}
	return true
}

// roundsForAMean is the number of rounds that a corrected result gets before it is judged.
const roundsForAMean = 3

func mean(values []float64) float64 {
	var sum float64
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}

func (d difference) String() string {
	return fmt.Sprintf("%s: %s: was %s, is %s", d.scenario, d.measure, span(d.before), span(d.after))
}

func span(values []float64) string {
	ends := []string{fmt.Sprintf("%.0f", slices.Min(values)), fmt.Sprintf("%.0f", slices.Max(values))}
	return strings.Join(slices.Compact(ends), " to ")
}
