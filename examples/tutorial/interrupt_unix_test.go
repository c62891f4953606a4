//go:build unix

package main

import (
	"bufio"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

func TestSecondInterruptEndsADrain(t *testing.T) {
	// A background job of a shell ignores SIGINT, and the example would inherit that.
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, os.Interrupt)
	defer signal.Stop(caught)

	t.Setenv("SIMBA_STORE", "sqlite:"+filepath.Join(t.TempDir(), "leases.db"))
	cmd := testprocess.Self(roleVariable + "=1")
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(out); lines.Scan() && !strings.Contains(lines.Text(), "report of"); {
	}
	go func() {
		for cmd.Process.Signal(os.Interrupt) == nil { // two signals in quick succession count as one
			time.Sleep(50 * time.Millisecond)
		}
	}()
	err = cmd.Wait()
	if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGINT {
		t.Errorf("the program ended with %v, want the signal to end it during the run", err)
	}
}
