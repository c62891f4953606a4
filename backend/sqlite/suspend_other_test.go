//go:build !unix

package sqlite

import "github.com/simba-go/simba/internal/testkit/testprocess"

// suspend does nothing on this platform. The process waits for a command, and so keeps its lock too.
func suspend(*testprocess.Process) {}
