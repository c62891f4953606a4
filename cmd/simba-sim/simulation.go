package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/sim/scenario"
	"github.com/simba-go/simba/sim/swarm"
)

// simulation is the result of a finished simulation.
type simulation struct {
	*sim.Cluster
	decisions sim.Decisions // the decisions that repeat it
	entries   []sim.Entry   // what happened, by true time
	err       error         // why it failed, or nil
}

// simulate runs a scenario, or random faults if s is nil. It keeps the entries only
// if the caller asks for them.
func simulate(s *scenario.Scenario, c sim.Chooser, keepEntries bool) *simulation {
	done := &simulation{}
	recorder := sim.Record(c)
	var log func(sim.Entry)
	if keepEntries {
		log = func(e sim.Entry) { done.entries = append(done.entries, e) }
	}
	if s != nil {
		done.Cluster, done.err = s.Run(recorder, log)
	} else {
		random := swarm.NewWithLog(recorder, log)
		done.Cluster, done.err = random.Cluster, random.Run()
	}
	done.decisions = recorder.Decisions
	// The entry for the end of a term comes late if its process notices the end late.
	slices.SortStableFunc(done.entries, func(a, b sim.Entry) int { return cmp.Compare(a.At, b.At) })
	return done
}

// findScenario finds a scenario by its name. An empty name means random faults: it then
// returns nil and no error.
func findScenario(name string) (*scenario.Scenario, error) {
	s := scenario.Find(name)
	if s == nil && name != "" {
		return nil, fmt.Errorf("unknown scenario %.40q: want one of %s", name, strings.Join(scenarioNames(), ", "))
	}
	return s, nil
}

func scenarioNames() []string {
	var names []string
	for _, s := range scenario.All() {
		names = append(names, s.Name)
	}
	return names
}

// lines returns a line for each entry, without repeated writes. It includes the messages only
// if the caller asks for them.
func (s *simulation) lines(messages bool) (lines []string) {
	var lastWrite string
	for _, e := range s.entries {
		if e.Kind == sim.KindMessage && !messages {
			continue
		}
		if e.Kind == sim.KindWrite {
			if e.Name+e.Text == lastWrite {
				continue
			}
			lastWrite = e.Name + e.Text
		}
		lines = append(lines, line(e))
	}
	return lines
}

func line(e sim.Entry) string {
	s := fmt.Sprintf("%11.6fs  %-9s %-10s", e.At.Seconds(), e.Node, e.Kind)
	if e.Name != "" {
		s += " " + e.Name
		if e.Token != 0 {
			s += fmt.Sprintf("=%d", e.Token)
		}
		s += ":"
	}
	s += " " + e.Text
	if e.Kind == sim.KindMessage {
		s += delivery(e)
	}
	return s
}

// delivery describes where and when a message arrives, or that it is lost.
func delivery(e sim.Entry) string {
	if e.State == "lost" {
		return " -> " + e.To + " (lost)"
	}
	s := fmt.Sprintf(" -> %s, %v later", e.To, (e.Until - e.At).Round(time.Microsecond))
	if e.State != "sent" {
		s += " (" + e.State + ")"
	}
	return s
}

// printResult prints whether the simulation failed, and its size and hash.
func (s *simulation) printResult(w io.Writer) {
	var v *sim.Violation
	switch {
	case errors.As(s.err, &v):
		fmt.Fprintf(w, "\nViolated: invariant %d, %q. %s\nWhat happened: %s.\n", v.Number, v.Name, v.Description, v.Detail)
	case s.err != nil:
		fmt.Fprintf(w, "\nFailed: %v\n", s.err)
	default:
		fmt.Fprintf(w, "\n%s.", s.expectedViolations())
	}
	fmt.Fprintf(w, "\n%v of virtual time, %d events, %d decisions, hash %016x.\n",
		time.Duration(s.Now()).Round(time.Millisecond), s.Steps(), len(s.decisions), s.Hash())
}

func (s *simulation) expectedViolations() string {
	var violated []string
	for _, i := range sim.Invariants() {
		if s.Monitor.Tolerated[i.Number] > 0 {
			violated = append(violated, fmt.Sprintf("invariant %d, %q", i.Number, i.Name))
		}
	}
	if violated == nil {
		return "No invariant was violated"
	}
	return "Violated, as the scenario expects: " + strings.Join(violated, ", and ")
}

// failure returns the command's error for a simulation that failed.
func (s *simulation) failure() error {
	if s.err != nil {
		return &failedError{s.err}
	}
	return nil
}

// sameFailure returns a function that reports whether another simulation failed for the
// same reason: the same invariant was violated, if one was.
func sameFailure(err error) func(error) bool {
	var v *sim.Violation
	if !errors.As(err, &v) {
		return func(other error) bool { return other != nil }
	}
	return func(other error) bool {
		var o *sim.Violation
		return errors.As(other, &o) && o.Number == v.Number
	}
}
