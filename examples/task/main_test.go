//go:build unix

package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"go.uber.org/goleak"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// roleVariable is an environment variable. If it is set, the test program runs the example.
const roleVariable = "SIMBA_EXAMPLE_TASK"

func TestMain(m *testing.M) {
	if dir := os.Getenv(roleVariable); dir != "" {
		if err := run(dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	goleak.VerifyTestMain(m)
}

// process is a process that runs the example.
type process struct {
	*testprocess.Process
	t *testing.T
}

func start(t *testing.T, dir string) process {
	t.Helper()
	p := process{testprocess.Start(t, testprocess.Self(roleVariable+"="+dir)), t}
	p.SkipTo("process ")
	return p
}

// count waits for a line with the prefix and a number, and returns the number.
func (p process) count(prefix string) int {
	p.t.Helper()
	n, err := strconv.Atoi(p.SkipTo(prefix))
	if err != nil {
		p.t.Fatal(err)
	}
	return n
}

// end sends a signal, waits until the process has exited, and returns its last line of output.
func (p process) end(s syscall.Signal) (last string, err error) {
	p.t.Helper()
	p.Signal(s)
	rest := strings.TrimSpace(p.Rest())
	return rest[strings.LastIndex(rest, "\n")+1:], p.Wait()
}

// One process gets SIGTERM, and the next one continues where it has stopped. Another process is killed, and the letters
// that it has recorded are not sent again.
func TestTakeover(t *testing.T) {
	dir := t.TempDir()
	first := start(t, dir)
	if n := first.count("continues after "); n != 0 {
		t.Errorf("the first process continues after %d", n)
	}
	sent := first.count("has sent ")
	second := start(t, dir)
	last, err := first.end(syscall.SIGTERM)
	if err != nil {
		t.Errorf("the first process exited with %v", err)
	}
	n := second.count("continues after ")
	stopped, inOrder := strings.CutSuffix(last, ": "+simba.ErrHandover.Error())
	if inOrder && stopped != fmt.Sprint("stops after ", n) {
		t.Errorf("the second process continues after %d, and the last line of the first one is: %s", n, last)
	}
	if n < sent { // even if the machine was so slow that the first process has lost its term
		t.Errorf("the second process continues after %d, and %d were sent", n, sent)
	}
	sent = second.count("has sent ")
	third := start(t, dir)
	second.Kill()
	if n := third.count("continues after "); n < sent {
		t.Errorf("the third process continues after %d, and %d were sent", n, sent)
	}
	third.count("has sent ")
	if _, err := third.end(syscall.SIGTERM); err != nil {
		t.Errorf("the third process exited with %v", err)
	}
}
