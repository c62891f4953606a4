package drivertest

import (
	"testing"

	"github.com/simba-go/simba/internal/startup/neterr"
)

// ErrorTable has the errors of a server, as its client library returns them.
type ErrorTable struct {
	// Restarts occur while the server stops, starts or elects a leader. A checkpoint waits for them
	// to end.
	Restarts []error
	// Refusals come from a server that runs. A checkpoint returns them immediately.
	Refusals []error
}

// Check verifies that exactly the restarts count as unreachable. wrap turns an error of the library
// into the error that the driver returns.
func (table ErrorTable) Check(t *testing.T, wrap func(error) error) {
	t.Helper()
	for _, err := range table.Restarts {
		if err = wrap(err); !neterr.IsUnreachable(err) {
			t.Errorf("a restart does not count as unreachable: %v", err)
		}
	}
	for _, err := range table.Refusals {
		if err = wrap(err); err == nil || neterr.IsUnreachable(err) {
			t.Errorf("got %v, want a refusal that does not count as unreachable", err)
		}
	}
}
