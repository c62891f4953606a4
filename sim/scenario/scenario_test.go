package scenario

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/sim"
)

// TestScenarios runs each scenario with many seeds: the result does not depend on chance.
func TestScenarios(t *testing.T) {
	for _, s := range All() {
		t.Run(s.Name, func(t *testing.T) {
			for seed := range uint64(15) {
				if _, err := s.Run(sim.Random(seed), nil); err != nil {
					t.Errorf("seed %d: %v", seed, err)
				}
			}
		})
	}
}

// TestClockWithinItsBound runs slow-clock with a clock that drifts by less than 1 %: no invariant
// is violated.
func TestClockWithinItsBound(t *testing.T) {
	s := Scenario{Name: "clock-within-its-bound", Steps: cutOffLeader(0.991), Leader: "b", Terms: 2}
	for seed := range uint64(15) {
		if _, err := s.Run(sim.Random(seed), nil); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// TestUnexpectedResult: Run names each difference from the expected result.
func TestUnexpectedResult(t *testing.T) {
	s := Scenario{
		Name:   "test",
		Steps:  func(c *sim.Cluster) { contend(c, "a", writeUntilCancelled); c.RunFor(time.Minute) },
		Leader: "b", Terms: 2, Occurs: []sim.Situation{sim.TaskFailed}, Never: []sim.Situation{sim.TermBegun},
		Violated: []sim.Invariant{sim.OneValidTerm},
	}
	_, err := s.Run(sim.Random(1), nil)
	want := []string{
		`scenario test: a leads at the end, want b`, `scenario test: 1 terms began, want 2`, `scenario test: "task failed" did not occur`,
		`scenario test: "term begun" occurred 1 times`, `scenario test: invariant 1, "one valid term", was not violated`,
	}
	if err == nil || err.Error() != strings.Join(want, "\n") {
		t.Errorf("got\n%v\nwant\n%s", err, strings.Join(want, "\n"))
	}
}

// TestUnexpectedViolation: an invariant that is not in Violated must hold.
func TestUnexpectedViolation(t *testing.T) {
	s := slowClock
	s.Violated = nil
	_, err := s.Run(sim.Random(1), nil)
	if v := (*sim.Violation)(nil); !errors.As(err, &v) || v.Invariant != sim.DeadlineBeforeExpiry {
		t.Errorf("got %v, want a violation of %q", err, sim.DeadlineBeforeExpiry.Name)
	}
}

// TestDocumented: docs/internals/simulation.md has all scenarios, and the code of the example.
func TestDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/internals/simulation.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range All() {
		if !strings.Contains(string(page), "`"+s.Name+"`") {
			t.Errorf("docs/internals/simulation.md does not mention %s", s.Name)
		}
	}
	example, err := os.ReadFile("example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	_, code, _ := strings.Cut(string(example), "func Example() {\n\t")
	code = strings.ReplaceAll(strings.TrimSuffix(code, "\n}\n"), "\n\t", "\n")
	if !strings.Contains(string(page), "```go\n"+code+"\n```") {
		t.Error("the code in docs/internals/simulation.md differs from example_test.go")
	}
}
