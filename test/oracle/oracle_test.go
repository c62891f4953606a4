//go:build linux

// Package oracle_test checks that programs and scripts work no worse than with the last release.
// See docs/internals/oracle.md.
package oracle_test

import (
	"cmp"
	"flag"
	"slices"
	"testing"

	"github.com/simba-go/simba/internal/testtier"
)

var (
	oldCommit = flag.String("old", "", "the commit that is the oracle (default: the last release)")
	newCommit = flag.String("new", "", "the commit to check (default: the working tree)")
	only      = flag.String("only", "", "a regexp of the scenarios to run")
	rounds    = flag.Int("rounds", 12, "in how many rounds a result must be worse")
	story     = flag.Bool("story", false, "log the runs and warnings of both versions")
)

// TestOracle applies the corrections only if no flag chooses a commit.
func TestOracle(t *testing.T) {
	testtier.Long(t)
	old, next := build(t, cmp.Or(*oldCommit, lastRelease())), build(t, *newCommit)
	t.Parallel() // after the builds, which the other test reuses
	var accepted []correction
	if *oldCommit == "" && *newCommit == "" {
		accepted = corrections
	}
	regressions, unused := accept(compare(t, old, next, *only, accepted...), accepted)
	for _, d := range regressions {
		t.Error(d)
	}
	if *only == "" {
		for _, c := range unused {
			t.Errorf("%s: %s: is not worse; remove the correction %q", c.scenarios, c.measures, c.reason)
		}
	}
}

// TestFindsKnownRegressions checks that the oracle reports what is worse in v0.5 than in v0.4.
func TestFindsKnownRegressions(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	known := []difference{
		{scenario: "durable+timing/stall", measure: "work done: durable"},
		{scenario: "simba/run+once/failure", measure: "overlaps"},
		{scenario: "frequent+cas/deployment", measure: "store calls: writes"},
		{scenario: "plain+lock/deployment", measure: "errors of Close"},
		{scenario: "waiter+drain/deployment", measure: "seconds of Close"},
		{scenario: "retry+delay/failure", measure: "seconds to resume: plain"},
		{scenario: "plain+stopped/deployment", measure: "attention: at the end"},
	}
	worse := compare(t, build(t, "ffcc0800"), build(t, "130a2857"), scenariosOf(known))
	for _, want := range known {
		found := slices.ContainsFunc(worse, func(d difference) bool {
			return d.scenario == want.scenario && d.measure == want.measure
		})
		if !found {
			t.Errorf("%s: %s: is not among %q", want.scenario, want.measure, worse)
		}
	}
}
