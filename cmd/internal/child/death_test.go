//go:build linux || darwin

package child

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

const (
	roleVar      = "CHILD_TEST_ROLE"
	roleParent   = "parent"
	remainingVar = "CHILD_TEST_REMAINING"
	guardVar     = "CHILD_TEST_GUARD" // the role that replaces the guard
	willVar      = "CHILD_TEST_WILL"
	outputVar    = "CHILD_TEST_OUTPUT"
	quickExit    = "GORACE=atexit_sleep_ms=0" // the race detector would wait a second for late reports
)

// parentMain runs its arguments as a command. Descriptor 3 is the output of the command if outputVar is set.
func parentMain() {
	cfg := Config{Args: os.Args[1:], Grace: time.Hour, Will: []byte(os.Getenv(willVar))}
	if d, err := time.ParseDuration(os.Getenv(remainingVar)); err == nil {
		cfg.Remaining = func() time.Duration { return d }
	}
	if os.Getenv(outputVar) != "" {
		cfg.Stdout = os.NewFile(3, "output")
	}
	if string(cfg.Will) == "not the last" {
		sharedCount().add()
	}
	p, err := Start(context.Background(), cfg)
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Println("started", p.PID(), p.group.id, os.Getpid())
	exit, err := p.Wait()
	fmt.Println("exit", exit.Code, exit.Interrupted, err)
}

// parent is a running parentMain.
type parent struct {
	t   *testing.T
	cmd *exec.Cmd
	log *reader // output of parentMain
	out *reader // output of its command; ends when the command, its descendants, the guard and parentMain are gone
}

func startParent(t *testing.T, env, script string) *parent {
	t.Helper()
	log, logEnd := newPipe(t)
	out, outEnd := newPipe(t)
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(exe, "/bin/sh", "-c", script)
	cmd.Env = append(os.Environ(), roleVar+"="+roleParent, outputVar+"=3", quickExit, env)
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = logEnd, os.Stderr, []*os.File{outEnd}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	logEnd.Close()
	outEnd.Close()
	p := &parent{t: t, cmd: cmd, log: log, out: out}
	t.Cleanup(p.kill)
	return p
}

func (p *parent) kill() {
	p.cmd.Process.Kill()
	p.cmd.Wait()
}

// started waits until the command runs, and returns the process ids of the command and of its guard.
func (p *parent) started() (command, guard int) {
	p.t.Helper()
	line := p.log.line()
	if _, err := fmt.Sscanf(line, "started %d %d", &command, &guard); err != nil {
		p.t.Fatalf("%q: %v", line, err)
	}
	return command, guard
}

func (p *parent) signal(pid int, sig syscall.Signal) {
	p.t.Helper()
	if err := syscall.Kill(pid, sig); err != nil {
		p.t.Fatal(err)
	}
}

// stopped reports whether a process is stopped, as by SIGSTOP.
func stopped(pid int) bool {
	pgid, _ := syscall.Getpgid(pid)
	for _, p := range groupProcs(pgid) {
		if p.pid == pid {
			return p.stopped
		}
	}
	return false
}

func TestParentKilled(t *testing.T) {
	p := startParent(t, "", ignoresTerm)
	p.started()
	p.out.expect("ready")
	p.out.expectOpen()
	p.kill()
	p.out.readToEnd()
}

// TestParentKilledAfterGroupWasAsked: signals that stop the group reach the guard as well, which ignores them.
func TestParentKilledAfterGroupWasAsked(t *testing.T) {
	p := startParent(t, "", ignoresTerm)
	_, guard := p.started()
	p.out.expect("ready")
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		p.signal(-guard, sig)
	}
	p.kill()
	p.out.readToEnd()
}

// TestParentKilledWhileStarting kills the parent at many moments during the start. No process may remain.
func TestParentKilledWhileStarting(t *testing.T) {
	for i := range 30 {
		p := startParent(t, "", ignoresTerm)
		time.Sleep(time.Duration(i) * 2 * time.Millisecond) // varies the moment; the test waits for no event
		p.kill()
		if output := p.out.readToEnd(); strings.TrimSpace(output) != "" && output != "ready\n" {
			t.Fatal(output)
		}
	}
}

// TestParentKilledWhileGroupIsStopped: the parent dies while the group, with its guard, is stopped. The system continues a group that
// it orphans.
func TestParentKilledWhileGroupIsStopped(t *testing.T) {
	p := startParent(t, "", ignoresTerm)
	command, guard := p.started()
	p.out.expect("ready")
	p.signal(-guard, syscall.SIGSTOP)
	testprocess.Eventually(t, "the command to stop", func() bool { return stopped(command) })
	p.kill()
	p.out.readToEnd()
}

// TestParentFrozen: a frozen parent cannot kill the command in time, so the guard does.
func TestParentFrozen(t *testing.T) {
	t.Parallel()
	p := startParent(t, remainingVar+"=4s", ignoresTerm)
	command, guard := p.started()
	p.out.expect("ready")
	p.signal(p.cmd.Process.Pid, syscall.SIGSTOP)
	testprocess.Eventually(t, "the guard to kill the group", func() bool { return len(groupProcs(guard)) == 0 })
	p.out.expectOpen() // the frozen parent still holds the pipe
	p.signal(p.cmd.Process.Pid, syscall.SIGCONT)
	p.log.expect("exit 137 false <nil>")
	p.out.readToEnd()
	if err := syscall.Kill(command, 0); err != syscall.ESRCH {
		t.Errorf("command: %v", err)
	}
}
