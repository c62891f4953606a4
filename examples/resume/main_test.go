package main

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// roleVariable makes the test program run the example.
const roleVariable = "SIMBA_EXAMPLE_RESUME"

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		main()
		return
	}
	m.Run()
}

// TestResumesAfterKill: across two processes, each step repeats the last one or follows it.
func TestResumesAfterKill(t *testing.T) {
	testtier.Long(t) // waits for a lease to expire
	dir, last := t.TempDir(), make(map[string]int)
	for range 2 {
		cmd := testprocess.Self(roleVariable + "=1")
		cmd.Dir = dir
		p, steps, killed := testprocess.Start(t, cmd), make(map[string]int), false
		defer time.AfterFunc(testprocess.Timeout, p.Kill).Stop()
		for line, ok := p.Next(); ok; line, ok = p.Next() {
			var name, what string
			var number int
			if _, err := fmt.Sscan(line, &name, &what, &number); err != nil {
				continue // the process id
			}
			if number != last[name] && number != last[name]+1 {
				t.Errorf("%s: %s %d follows %d", name, what, number, last[name])
			}
			last[name] = number
			if steps[name]++; min(steps["report"], steps["orders:0"], steps["orders:1"]) >= 3 {
				p.Kill()
				killed = true
			}
		}
		if err := p.Wait(); !killed {
			t.Fatalf("the process has ended with %v after the steps %v", err, steps)
		}
	}
}
