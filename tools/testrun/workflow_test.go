package main

import (
	"os"
	"strings"
	"testing"
)

// The workflow has one job for each part, so a part that it does not list would never run there.
func TestWorkflowRunsEachPart(t *testing.T) {
	workflow, err := os.ReadFile("../../.github/workflows/ci.yml")
	if err != nil {
		t.Fatal(err)
	}
	names := []string{"check", "test", "regressions"}
	for _, p := range parts {
		if p != quick { // .ci/run calls it test
			names = append(names, string(p))
		}
	}
	if want := "part: [" + strings.Join(names, ", ") + "]"; !strings.Contains(string(workflow), want) {
		t.Errorf("the workflow lacks %q", want)
	}
}
