package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"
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
	if testing.Short() {
		t.Skip("waits for a lease to expire")
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir, last := t.TempDir(), make(map[string]int)
	for range 2 {
		ctx, kill := context.WithTimeout(t.Context(), time.Minute)
		defer kill()
		cmd := exec.CommandContext(ctx, program)
		cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), roleVariable+"=1"), t.Output()
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		steps := make(map[string]int)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var name, what string
			var number int
			if _, err := fmt.Sscan(lines.Text(), &name, &what, &number); err != nil {
				continue // the process id
			}
			if number != last[name] && number != last[name]+1 {
				t.Errorf("%s: %s %d follows %d", name, what, number, last[name])
			}
			last[name] = number
			if steps[name]++; min(steps["report"], steps["orders:0"], steps["orders:1"]) >= 3 {
				kill()
			}
		}
		if err := cmd.Wait(); ctx.Err() != context.Canceled {
			t.Fatalf("the process has ended with %v after the steps %v", err, steps)
		}
	}
}
