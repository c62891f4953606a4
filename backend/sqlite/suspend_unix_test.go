//go:build unix

package sqlite

import (
	"syscall"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// suspend stops a process, as a debugger does.
func suspend(p *testprocess.Process) { p.Signal(syscall.SIGSTOP) }
