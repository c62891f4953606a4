// Package testprocess runs child processes for tests. [Start] returns a [Process], which talks to
// the child line by line and fails the test after a timeout. Programs use [Launch].
package testprocess

import (
	"fmt"
	"os"
	"os/exec"
)

// Self returns a command that runs this program again with a further environment variable,
// "NAME=value", by which TestMain knows that it is the child.
func Self(variable string, args ...any) *exec.Cmd {
	program, err := os.Executable() // os.Args[0] may be relative, and the caller may set Dir
	if err != nil {
		program = os.Args[0]
	}
	cmd := exec.Command(program)
	for _, arg := range args {
		cmd.Args = append(cmd.Args, fmt.Sprint(arg))
	}
	// By default, the race detector continues after a race, and delays each exit by a second.
	cmd.Env = append(os.Environ(), "GORACE=atexit_sleep_ms=0 halt_on_error=1", variable)
	return cmd
}

// Child is a process that has been started. Do not call Cmd.Wait.
type Child struct {
	Cmd   *exec.Cmd
	Ended chan struct{} // closed when the process has ended, and Cmd.ProcessState is set
	err   error         // the result of Cmd.Wait
}

// Launch starts a command as it is.
func Launch(cmd *exec.Cmd) (*Child, error) {
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	c := &Child{Cmd: cmd, Ended: make(chan struct{})}
	go func() {
		c.err = cmd.Wait()
		close(c.Ended)
	}()
	return c, nil
}

// Pid returns the process id.
func (c *Child) Pid() int { return c.Cmd.Process.Pid }

// HasEnded reports whether the process has ended.
func (c *Child) HasEnded() bool {
	select {
	case <-c.Ended:
		return true
	default:
		return false
	}
}

// Kill kills the process if it still runs, and waits until it has ended.
func (c *Child) Kill() {
	c.Cmd.Process.Kill() // fails if the process has ended
	<-c.Ended
}
