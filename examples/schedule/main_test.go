//go:build unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// roleVariable is an environment variable. If it is set, the test program runs the example.
const roleVariable = "SIMBA_EXAMPLE_SCHEDULE"

func TestMain(m *testing.M) {
	if path := os.Getenv(roleVariable); path != "" {
		if err := run(path); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	goleak.VerifyTestMain(m)
}

// One process is killed during a run, and another gets SIGTERM. The next process does not repeat a tick and keeps the
// rhythm.
func TestTakeover(t *testing.T) {
	path := filepath.Join(t.TempDir(), "leases.db")
	start := func() *testprocess.Process { return testprocess.Start(t, testprocess.Self(roleVariable+"="+path)) }
	var ticks []time.Time
	awaitRuns := func(p *testprocess.Process, n int) {
		for range n {
			tick, err := time.Parse(time.RFC3339Nano, p.SkipTo("run for "))
			if err != nil {
				t.Fatal(err)
			}
			ticks = append(ticks, tick)
		}
	}
	stop := func(p *testprocess.Process) {
		p.Signal(syscall.SIGTERM)
		if err := p.Wait(); err != nil {
			t.Errorf("process %d exited with %v", p.Pid(), err)
		}
	}
	first := start()
	awaitRuns(first, 2)
	first.Kill()

	second := start()
	awaitRuns(second, 2)
	third := start()
	third.SkipTo("process ")
	stop(second)
	awaitRuns(third, 1)
	stop(third)
	for i, tick := range ticks[1:] {
		if passed := tick.Sub(ticks[i]); passed <= 0 || passed%interval != 0 {
			t.Errorf("the tick after %v is %v", ticks[i], tick)
		}
	}
}
