package simbatest

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// summary says what a sweep without a failure has covered, and how to cover more.
func (s *sweep) summary() string {
	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	add("simbatest: watched the service without faults for %v of virtual time. To reach later work, raise Spec.Period.",
		s.watched.Round(time.Second))
	if s.lateSurveys > 0 {
		add("Also watched it around the next tick of its rare schedules.")
	}
	switch {
	case len(s.targets) == 0:
		add("It had no effect in that time.")
	case s.endless:
		add("Its effects did not end in that time, so only the first %s could get a single fault.", plural(len(s.targets), "effect"))
	default:
		add("It had %s in that time.", plural(len(s.targets), "effect"))
	}
	if len(s.targets) > 0 {
		add("%s", s.triedFaults())
	}
	if s.omitted {
		add("To try the rest, use -rapid.checks=%d without -short.", max(len(s.targets), defaultCases+1))
	}
	if s.missed {
		add("Some effects did not repeat, or the test skipped their cases.")
	}
	if names := s.schedules.neverRan(0); len(names) > 0 {
		add("The schedules %q did not run.", names)
	}
	if s.draws {
		add("In these runs, the values that the test draws were always the same.")
	}
	return strings.Join(slices.Concat(lines, s.outcomes.neverSucceeded(), s.remarks), "\n")
}

// triedFaults says how many targets have had all faults, and how many only some.
func (s *sweep) triedFaults() string {
	var runs, complete, partial int
	for _, t := range s.targets {
		runs += t.tried
		if t.tried == len(s.faults) {
			complete++
		} else if t.tried > 0 {
			partial++
		}
	}
	text := fmt.Sprintf("In %s, tried each single fault at %d of them", plural(runs, "run"), complete)
	if partial > 0 {
		text += fmt.Sprintf(", and some faults at %d more", partial)
	}
	return text + "."
}

func plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
