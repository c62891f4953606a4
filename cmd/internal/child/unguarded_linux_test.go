package child

import (
	"context"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
)

// awaitZombie returns when a child has ended, and leaves its status.
func awaitZombie(pid int) {
	for unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
	}
}

func TestReaperSparesACommandThatEndsDuringItsStart(t *testing.T) {
	cmd := exec.Command("true")
	reap := func() { reapOrphans([]proc{{pid: cmd.Process.Pid, zombie: true}}) }
	err := startAwaited(cmd, func() error {
		if err := cmd.Start(); err != nil {
			return err
		}
		awaitZombie(cmd.Process.Pid)
		reap()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	defer guards.Delete(cmd.Process.Pid)
	reap()
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}

func TestCommandThatEndsBeforeItsStopKeepsItsExitCode(t *testing.T) {
	defer hasUnguarded.Store(hasUnguarded.Load())
	u, err := StartUnguarded(Config{Args: []string{"sh", "-c", "exit 3"}, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr})
	if err != nil {
		t.Fatal(err)
	}
	awaitZombie(u.cmd.Process.Pid)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if exit, err := u.Wait(ended, ended); exit.Code != 3 || err != nil {
		t.Errorf("got %+v, %v; want the exit code 3", exit, err)
	}
}

// Runs of one line can overlap, even with the same tick and so with the same variables.
func TestStopSparesOtherStartsOfTheSameCommand(t *testing.T) {
	defer hasUnguarded.Store(hasUnguarded.Load())
	input, feed, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	defer feed.Close()
	start := func() *Unguarded {
		u, err := StartUnguarded(Config{Args: []string{"cat"}, Env: []string{"TICK=1"}, Stdin: input, Stdout: os.Stdout, Stderr: os.Stderr})
		if err != nil {
			t.Fatal(err)
		}
		return u
	}
	earlier, stopped, later := start(), start(), start()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := stopped.Wait(ended, ended); err == nil {
		t.Error("the command was not stopped")
	}
	feed.Close()
	for _, u := range []*Unguarded{earlier, later} {
		if exit, err := u.Wait(t.Context(), t.Context()); exit.Code != 0 || err != nil {
			t.Errorf("got %+v, %v; want the exit code 0", exit, err)
		}
	}
}
