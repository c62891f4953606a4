package runner

import (
	"os"

	"github.com/simba-go/simba/cmd/internal/child"
)

// forwardedSignals is empty: Windows has no such signals.
var forwardedSignals []os.Signal

func forwardSignal(os.Signal, *child.Process) {}
