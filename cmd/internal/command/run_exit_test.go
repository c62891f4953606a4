package command

import (
	"context"
	"errors"
	"testing"

	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/runner"
)

// TestShouldExit checks whether simba exits after CMD has ended, and with which code.
func TestShouldExit(t *testing.T) {
	missing := &child.StartError{Name: "x", Code: 127}
	asked, cancel := context.WithCancelCause(t.Context())
	cancel(&exit.SignalError{Signal: 15})
	for _, c := range []struct {
		name    string
		outcome runner.Outcome
		exits   bool // without --once, --policy and signals
		policy  bool // the same with --policy
		code    int
	}{
		{"success", runner.Outcome{}, true, false, 0},
		{"failure", runner.Outcome{Exit: child.Exit{Code: 9}}, false, false, 9},
		{"killed", runner.Outcome{Exit: child.Exit{Code: 137, Signal: 9}}, false, false, 137},
		{"interrupted at the terminal", runner.Outcome{Exit: child.Exit{Code: 130, Interrupted: true}}, true, true, 130},
		{"lost", runner.Outcome{Lost: errBoom}, false, false, 76},
		{"lost, then failure", runner.Outcome{Exit: child.Exit{Code: 9}, Lost: errBoom}, false, false, 76},
		{"cannot start", runner.Outcome{Err: missing}, true, true, 127},
		{"failed to start", runner.Outcome{Err: errBoom}, false, false, 70},
		{"guard lost", runner.Outcome{Exit: child.Exit{Code: 143}, Err: child.ErrGuardLost}, false, false, 143},
		{"stopped before it had started", runner.Outcome{Err: context.Cause(asked), Handover: true}, false, false, 143},
		{"success after simba stepdown", runner.Outcome{Handover: true}, false, false, 0},
		{"failure after simba stepdown", runner.Outcome{Exit: child.Exit{Code: 9}, Handover: true}, false, false, 9},
	} {
		running := &runner.Signals{StopRequested: t.Context()}
		for _, x := range []struct {
			runner electionRunner
			exits  bool
		}{
			{electionRunner{Runner: runnerWith(running)}, c.exits},
			{electionRunner{Runner: runnerWith(running), policy: "restart"}, c.policy},
			{electionRunner{Runner: runnerWith(running), once: true}, true},
			{electionRunner{Runner: runnerWith(&runner.Signals{StopRequested: asked})}, true},
		} {
			x.runner.result = c.outcome
			if got := x.runner.shouldExit(); got != x.exits {
				t.Errorf("%s, once %v, policy %q: shouldExit returned %v, want %v", c.name, x.runner.once, x.runner.policy, got, x.exits)
			}
		}
		code := 0
		if err := c.outcome.ExitError(); err != nil {
			var coded *exit.Error
			if !errors.As(err, &coded) {
				t.Fatalf("%s: %v has no exit code", c.name, err)
			}
			code = coded.Code
		}
		if code != c.code {
			t.Errorf("%s: exit code %d, want %d", c.name, code, c.code)
		}
	}
}

var errBoom = errors.New("boom")

func runnerWith(s *runner.Signals) *runner.Runner {
	return &runner.Runner{Config: runner.Config{Signals: s}}
}
