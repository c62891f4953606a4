package command

import (
	"context"
	"errors"
	"testing"

	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/cmd/internal/exit"
)

// TestShouldExit checks whether simba exits after CMD has ended, and with which code.
func TestShouldExit(t *testing.T) {
	missing := &child.StartError{Name: "x", Code: 127}
	asked, cancel := context.WithCancelCause(t.Context())
	cancel(&exit.SignalError{Signal: 15})
	for _, c := range []struct {
		name    string
		outcome outcome
		exits   bool // without --once, --policy and signals
		policy  bool // the same with --policy
		code    int
	}{
		{"success", outcome{}, true, false, 0},
		{"failure", outcome{exit: child.Exit{Code: 9}}, false, false, 9},
		{"killed", outcome{exit: child.Exit{Code: 137, Signal: 9}}, false, false, 137},
		{"interrupted at the terminal", outcome{exit: child.Exit{Code: 130, Interrupted: true}}, true, true, 130},
		{"lost", outcome{lost: errBoom}, false, false, 76},
		{"lost, then failure", outcome{exit: child.Exit{Code: 9}, lost: errBoom}, false, false, 76},
		{"cannot start", outcome{err: missing}, true, true, 127},
		{"failed to start", outcome{err: errBoom}, false, false, 70},
		{"guard lost", outcome{exit: child.Exit{Code: 143}, err: child.ErrGuardLost}, false, false, 143},
		{"stopped before it had started", outcome{err: context.Cause(asked), handover: true}, false, false, 143},
		{"success after simba stepdown", outcome{handover: true}, false, false, 0},
		{"failure after simba stepdown", outcome{exit: child.Exit{Code: 9}, handover: true}, false, false, 9},
	} {
		running := &signals{stopRequested: t.Context()}
		for _, x := range []struct {
			runner electionRunner
			exits  bool
		}{
			{electionRunner{cmdRunner: &cmdRunner{signals: running}}, c.exits},
			{electionRunner{cmdRunner: &cmdRunner{signals: running}, policy: "restart"}, c.policy},
			{electionRunner{cmdRunner: &cmdRunner{signals: running}, once: true}, true},
			{electionRunner{cmdRunner: &cmdRunner{signals: &signals{stopRequested: asked}}}, true},
		} {
			x.runner.result = c.outcome
			if got := x.runner.shouldExit(); got != x.exits {
				t.Errorf("%s, once %v, policy %q: shouldExit returned %v, want %v", c.name, x.runner.once, x.runner.policy, got, x.exits)
			}
		}
		code := 0
		if err := c.outcome.error(); err != nil {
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
