package backendtest

import (
	"strings"
	"testing"
)

func TestStateOfAStack(t *testing.T) {
	for stack, want := range map[string]string{
		"goroutine 7 [select, 2 minutes]:\nmain.poll()":            "select",
		"goroutine 7 [runnable]:\nmain.compute()":                  "runnable",
		"goroutine 7 [runnable]:\ntime.Sleep(0x3e8)":               "sleep",
		"goroutine 7 [runnable] {store: mine}:\ntime.Sleep(0x3e8)": "sleep",
	} {
		if goroutine, state := stateOf(stack); goroutine != "goroutine 7" || !strings.HasPrefix(state, want) {
			t.Errorf("%q: got %q and %q, want goroutine 7 and %q", stack, goroutine, state, want)
		}
	}
}
