package main

import (
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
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
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir, outputs := t.TempDir(), make([]string, 4)
	replica := func(i int) {
		cmd := exec.CommandContext(t.Context(), program)
		cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), roleVariable+"=1"), os.Stderr
		out, err := cmd.Output()
		if outputs[i] = string(out); err != nil {
			t.Errorf("replica %d: %v", i, err)
		}
	}
	var replicas sync.WaitGroup
	for i := range 3 {
		replicas.Go(func() { replica(i) })
	}
	replicas.Wait()
	if replica(3); strings.Join(outputs, "") != "settling batch 2027-01\n" || outputs[3] != "" {
		t.Errorf("the replicas have printed %q, want one settlement", outputs)
	}
}
