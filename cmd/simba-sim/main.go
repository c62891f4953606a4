// Command simba-sim runs Simba in a deterministic simulation, looks for seeds with which an
// invariant is violated, and shows what happened.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/simba-go/simba/sim/experiment"
)

// Exit codes.
const (
	exitFailed = 1 // a simulation failed
	exitUsage  = 2 // any other error
)

func main() {
	// Simulations leave much garbage and keep little. Collecting it less often makes them
	// up to a third faster.
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := root().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "simba-sim:", err)
		os.Exit(exitCode(err))
	}
}

// failedError is the error of a simulation that failed, usually a [*sim.Violation].
type failedError struct{ err error }

func (e *failedError) Error() string { return e.err.Error() }
func (e *failedError) Unwrap() error { return e.err }

func exitCode(err error) int {
	var failed *failedError
	var experimentFailed *experiment.Failure
	if errors.As(err, &failed) || errors.As(err, &experimentFailed) {
		return exitFailed
	}
	return exitUsage
}
