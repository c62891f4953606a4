package simbatest

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"
)

const (
	minBudget     = 100 // the number of effects that get faults, unless -rapid.checks is greater
	maxInputs     = 8   // the draws of a setup among which the sweep chooses
	maxLateStarts = 16  // the surveys for rare schedules
)

// singleFaults are tried at each effect. Those that do not stop the effect need only one moment.
var singleFaults = []step{
	{fault: Crash, moment: beforeEffect},
	{fault: Crash, moment: afterEffect},
	{fault: Pause, moment: beforeEffect},
	{fault: Pause, moment: beforeEffect, overtakenBy: 1},
	{fault: Pause, moment: beforeEffect, overtakenBy: 2},
	{fault: Pause, moment: afterEffect},
	{fault: LostAnswer, moment: beforeEffect},
	{fault: LostAnswer, moment: afterEffect},
	{fault: Disconnect, moment: afterEffect},
	{fault: Disconnect, moment: afterEffect, variant: true},
	{fault: Deploy, moment: afterEffect},
	{fault: Drift, moment: afterEffect},
	{fault: Outage, moment: beforeEffect},
	{fault: Outage, moment: afterEffect},
}

// sweep runs a service without faults, and then once for each single fault at each effect. It does
// not depend on rapid's seed, so each run of a test repeats its failure.
type sweep struct {
	t     *testing.T
	setup func(*rapid.T) Spec

	input     int     // the seed of the values that the test draws from rapid
	draws     bool    // the test has drawn a value
	faults    []Fault // of the last Spec
	schedules coverage
	endless   bool
	targets   []target
	covered   int // of those, with all faults
	runs      int // with a fault

	failing *plan  // nil unless a run has failed
	story   *story // of that run
	fatal   error
}

// sweepBudget returns the number of effects that get faults.
func sweepBudget() int {
	checks, _ := strconv.Atoi(flag.Lookup("rapid.checks").Value.String())
	return max(minBudget, checks)
}

func runSweep(t *testing.T, setup func(*rapid.T) Spec, budget int) *sweep {
	s := surveyInput(t, setup, 0)
	// The first draw may give the service little to do.
	for input := 1; input < maxInputs && s.draws && !s.ended(); input++ {
		if other := surveyInput(t, setup, input); other.ended() || len(other.targets) > len(s.targets) {
			s = other
		}
	}
	faults := slices.DeleteFunc(slices.Clone(singleFaults), func(f step) bool { return !slices.Contains(s.faults, f.fault) })
	targets := sample(s.targets, budget)
	missed := make(map[int]bool)
	for _, fault := range faults { // the outer loop, so that a failure has the simplest fault
		for i, target := range targets {
			if result := s.run(target.with(fault)); result != nil && result.faults > 0 {
				s.runs++
			} else {
				missed[i] = true
			}
		}
	}
	s.covered = len(targets) - len(missed)
	return s
}

// surveyInput returns a sweep that knows its targets, including those of rare schedules.
func surveyInput(t *testing.T, setup func(*rapid.T) Spec, input int) *sweep {
	s := &sweep{t: t, setup: setup, input: input, schedules: make(coverage)}
	surveys := 0
	for _, late := range s.survey(lateStart{}) {
		if !s.schedules[late.schedule].ran && surveys < maxLateStarts {
			s.survey(late)
			surveys++
		}
	}
	return s
}

// survey adds the targets of a run without faults, and returns the starts that reach more.
func (s *sweep) survey(late lateStart) []lateStart {
	p := plan{processes: 2, late: late, survey: true}
	result := s.run(p)
	if result == nil {
		return nil
	}
	s.schedules.add(result)
	s.endless = s.endless || result.survey.endless
	s.targets = append(s.targets, targetsOf(p, result.survey.effects)...)
	return result.survey.later
}

func (s *sweep) ended() bool { return s.failing != nil || s.fatal != nil }

// run runs a plan. It returns nil if the sweep has ended, or the test has given the case up.
func (s *sweep) run(p plan) (result *story) {
	if s.ended() {
		return nil
	}
	next := withInput(s.input, func(rt *rapid.T) {
		defer func() { _ = recover() }() // from Skip, or from setup, whose panics the random search reports
		result, s.fatal = runCase(s.t, rt, s.setup, p.late, func(spec Spec, steps *atomic.Uint64) *story {
			s.faults = spec.Faults
			return runTrial(spec, p, steps)
		})
	})
	s.draws = s.draws || next != withInput(s.input, func(*rapid.T) {})
	if result != nil && result.failure != "" {
		s.failing = &p
		s.story = result
	}
	return result
}

// withInput calls f with a T whose draws depend only on seed. It returns the next random bits, which
// show whether f has drawn any.
func withInput(seed int, f func(*rapid.T)) uint64 {
	return rapid.Custom(func(rt *rapid.T) uint64 {
		f(rt)
		return drawBits(rt, 32)
	}).Example(seed)
}

// summary says what a sweep without a failure has covered, and whether that was all.
func (s *sweep) summary(budget int) string {
	var gaps []string
	if len(s.targets) > budget {
		gaps = append(gaps, fmt.Sprintf("-rapid.checks=%d tries the other effects", len(s.targets)))
	}
	if s.covered < min(len(s.targets), budget) {
		gaps = append(gaps, "some effects did not repeat, or the test skipped their cases")
	}
	if len(s.targets) == 0 {
		gaps = append(gaps, "the run without faults had no effect")
	}
	if s.endless {
		gaps = append(gaps, "the service has more effects after these")
	}
	if names := s.schedules.neverRan(0); len(names) > 0 {
		gaps = append(gaps, fmt.Sprintf("the schedules %q did not run", names))
	}
	if s.draws {
		gaps = append(gaps, "the values that the test draws were the same in each run")
	}
	if gaps == nil {
		return fmt.Sprintf("simbatest: tried each single fault at all %d effects, in %d runs", s.covered, s.runs)
	}
	return fmt.Sprintf("simbatest: tried each single fault at %d of %d effects, in %d runs; that is not all: %s",
		s.covered, len(s.targets), s.runs, strings.Join(gaps, "; "))
}
