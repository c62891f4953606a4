//go:build unix

package runner

import (
	"os"
	"syscall"

	"github.com/simba-go/simba/cmd/internal/child"
)

// forwardedSignals are signals that only CMD handles.
var forwardedSignals = []os.Signal{syscall.SIGUSR1, syscall.SIGUSR2}

func forwardSignal(s os.Signal, p *child.Process) { p.Signal(s.(syscall.Signal)) }
