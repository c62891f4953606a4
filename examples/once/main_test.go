package main

import (
	"os"
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// roleVariable makes the test program run the example.
const roleVariable = "SIMBA_EXAMPLE_ONCE"

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		main()
		return
	}
	m.Run()
}

// TestThreeReplicas starts three processes at the same time, and a fourth one afterwards.
func TestThreeReplicas(t *testing.T) {
	dir := t.TempDir()
	start := func() *testprocess.Process {
		cmd := testprocess.Self(roleVariable + "=1")
		cmd.Dir = dir
		return testprocess.Start(t, cmd)
	}
	var outputs []string
	finish := func(replicas ...*testprocess.Process) {
		for _, p := range replicas {
			outputs = append(outputs, p.Rest())
			if err := p.Wait(); err != nil {
				t.Errorf("replica %d: %v", len(outputs), err)
			}
		}
	}
	finish(start(), start(), start())
	if finish(start()); strings.Join(outputs, "") != "settling batch 2027-01\n" || outputs[3] != "" {
		t.Errorf("the replicas have printed %q, want one settlement", outputs)
	}
}
