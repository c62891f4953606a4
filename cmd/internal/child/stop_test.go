//go:build linux || darwin

package child

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// ignoresTerm never ends by itself and ignores SIGTERM, and so does the process that it starts.
const ignoresTerm = `trap "" TERM HUP INT; sleep 1000 & echo ready; while :; do wait; sleep 1000; done`

func TestStopAsksFirst(t *testing.T) {
	p, out := start(t, Config{Grace: time.Hour}, `trap "echo asked; exit 3" TERM; echo ready; while :; do sleep 0.01; done`)
	out.expect("ready")
	p.Stop(t.Context())
	out.expect("asked")
	if exit := waitForExit(t, p); exit.Code != 3 {
		t.Error(exit)
	}
}

// TestStopAsksOnce: many programs end at once after a second SIGTERM.
func TestStopAsksOnce(t *testing.T) {
	p, out := start(t, Config{Grace: time.Hour},
		`trap "echo asked" TERM; echo ready; while :; do :; done`) // while it sleeps, two signals would become one
	out.expect("ready")
	stopped := make(chan struct{})
	go func() { p.Stop(context.Background()); close(stopped) }()
	go p.Stop(context.Background())
	out.expect("asked")
	stopNow(p)
	<-stopped
	if rest := out.readToEnd(); rest != "" {
		t.Errorf("further output: %q", rest)
	}
}

func TestGraceThenKill(t *testing.T) {
	p, out := start(t, Config{Grace: 20 * time.Millisecond}, ignoresTerm)
	out.expect("ready")
	p.Stop(t.Context())
	if exit := waitForExit(t, p); exit.Signal != syscall.SIGKILL || exit.Code != 137 {
		t.Errorf("got %+v, want SIGKILL", exit)
	}
	out.readToEnd()
}

func TestKillBeforeGrace(t *testing.T) {
	p, out := start(t, Config{Grace: time.Hour}, ignoresTerm)
	out.expect("ready")
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	go func() { p.Stop(ctx); close(stopped) }()
	go p.Stop(context.Background()) // a later deadline does not replace an earlier one
	out.expectOpen()
	cancel()
	out.readToEnd()
	<-stopped
	if exit := waitForExit(t, p); exit.Signal != syscall.SIGKILL {
		t.Error(exit)
	}
}

// TestGraceIsTheWholeGroups: the shell ends at once after SIGTERM. The worker under it still has the grace, and Stop waits for it.
func TestGraceIsTheWholeGroups(t *testing.T) {
	in, input := newPipe(t)
	p, out := start(t, Config{Grace: time.Hour, Stdin: in.f}, `exec 3<&0
		(trap "echo cleaning; read line <&3; echo \$line; exit" TERM; echo ready; while :; do sleep 0.01; done) &
		wait`)
	out.expect("ready")
	stopped := make(chan struct{})
	go func() { p.Stop(context.Background()); close(stopped) }()
	out.expect("cleaning")
	select {
	case <-p.group.exited:
	case <-time.After(testTimeout):
		t.Fatal("the shell survived SIGTERM")
	}
	select {
	case <-stopped:
		t.Fatal("Stop returned while the worker was running")
	default:
	}
	fmt.Fprintln(input, "clean")
	out.expect("clean")
	<-stopped
	if exit := waitForExit(t, p); exit.Signal != syscall.SIGTERM {
		t.Error(exit)
	}
}

func TestLeftoversAreAsked(t *testing.T) {
	in, input := newPipe(t)
	p, out := start(t, Config{Grace: time.Hour, Stdin: in.f},
		`(trap "echo asked; exit" TERM; echo ready; while :; do sleep 0.01; done) & read line; exit 6`)
	out.expect("ready")
	input.Close()
	out.expect("asked")
	if exit := waitForExit(t, p); exit.Code != 6 {
		t.Error(exit)
	}
	out.readToEnd()
}

func TestLeftoversThatIgnoreTermAreKilled(t *testing.T) {
	for name, end := range map[string]func(*Process){
		"after the grace": func(*Process) {},
		"when killed":     stopNow,
	} {
		t.Run(name, func(t *testing.T) {
			grace := 20 * time.Millisecond
			if name == "when killed" {
				grace = time.Hour
			}
			in, input := newPipe(t)
			p, out := start(t, Config{Grace: grace, Stdin: in.f}, `trap "" TERM; sleep 1000 & echo ready; read line; exit 6`)
			out.expect("ready")
			input.Close()
			<-p.group.exited
			end(p)
			if exit := waitForExit(t, p); exit.Code != 6 {
				t.Error(exit)
			}
			out.readToEnd()
		})
	}
}

func TestStoppedGroupIsEnded(t *testing.T) {
	t.Run("asked", func(t *testing.T) { // Stop continues it, so that it handles SIGTERM
		p, out := start(t, Config{Grace: time.Hour}, `trap "exit 3" TERM; echo ready; while :; do read line; done`)
		out.expect("ready")
		stopGroup(t, p)
		p.Stop(t.Context())
		if exit := waitForExit(t, p); exit.Code != 3 {
			t.Error(exit)
		}
	})
	t.Run("killed", func(t *testing.T) {
		p, out := start(t, Config{Grace: time.Hour}, ignoresTerm)
		out.expect("ready")
		stopGroup(t, p)
		stopNow(p)
		if exit := waitForExit(t, p); exit.Signal != syscall.SIGKILL {
			t.Error(exit)
		}
		out.readToEnd()
	})
}

// stopGroup stops the whole group including the guard, and waits until the command is stopped. The command must not start other
// processes all the time: while it waits for a new process that is stopped, it is not itself stopped.
func stopGroup(t *testing.T, p *Process) {
	t.Helper()
	if err := syscall.Kill(-p.group.id, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	testprocess.Eventually(t, "the command to stop", p.group.commandStopped)
}

// withoutGroup, followed by a call of sh, continues a script in a new session. It replaces the
// program setsid, which macOS lacks.
var withoutGroup = fmt.Sprintf("export %s=setsid; exec '%s' ", roleVar, testprocess.Self("").Path)

func init() {
	roles["setsid"] = func(*testing.M) {
		_, err := syscall.Setsid()
		if err == nil {
			err = syscall.Exec("/bin/sh", os.Args[1:], os.Environ())
		}
		panic(err)
	}
}

// TestCommandThatLeavesTheGroup: a command that leaves the group, like an interactive shell, gets the signal itself.
func TestCommandThatLeavesTheGroup(t *testing.T) {
	p, out := start(t, Config{Grace: time.Hour}, withoutGroup+`sh -c 'trap "exit 3" TERM; echo ready; while :; do sleep 0.01; done'`)
	out.expect("ready")
	if pgid, _ := syscall.Getpgid(p.PID()); pgid == p.group.id {
		t.Fatal("the command did not leave the group")
	}
	p.Stop(t.Context())
	if exit := waitForExit(t, p); exit.Code != 3 {
		t.Error(exit)
	}
}

// TestTimeUpOutsideTheGroup: a command that has left the group is killed at the deadline too.
func TestTimeUpOutsideTheGroup(t *testing.T) {
	t.Parallel()
	var over atomic.Bool
	p, out := start(t, Config{Grace: time.Hour, Remaining: func() time.Duration {
		if over.Load() {
			return 0
		}
		return 4 * time.Second // enough to start the command on a busy machine
	}}, withoutGroup+`sh -c 'trap "" TERM; echo ready; read never'`)
	out.expect("ready")
	over.Store(true)
	if exit := waitForExit(t, p); exit.Signal != syscall.SIGKILL {
		t.Error(exit)
	}
}

func TestGuardLost(t *testing.T) {
	p, out := start(t, Config{Grace: time.Hour}, `trap "exit 3" TERM; echo ready; while :; do sleep 0.01; done`)
	out.expect("ready")
	if err := syscall.Kill(p.group.id, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	out.readToEnd()
	exit, err := p.Wait()
	if !errors.Is(err, ErrGuardLost) || exit.Signal != syscall.SIGKILL {
		t.Errorf("got %+v, %v, want SIGKILL and ErrGuardLost", exit, err)
	}
}

func TestTimeUp(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	const answer = 4 * time.Second
	var over atomic.Bool
	asked := make(chan struct{})
	p, out := start(t, Config{Grace: time.Hour, Remaining: func() time.Duration {
		select {
		case asked <- struct{}{}:
		default:
		}
		if over.Load() {
			return 0
		}
		return answer
	}}, ignoresTerm)
	out.expect("ready")
	for begin := time.Now(); time.Since(begin) < answer+answer/4; { // each result of Remaining replaces the one before
		select {
		case <-asked:
		case <-p.Done():
			t.Fatal("the group was killed although time was left")
		}
	}
	over.Store(true)
	if exit := waitForExit(t, p); exit.Signal != syscall.SIGKILL {
		t.Error(exit)
	}
	out.readToEnd()
}
