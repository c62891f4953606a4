package child

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/wait"
)

// TestTimelines supervises a group whose guard is a script in virtual time. The grace is 10 s, and
// Settle is 2 s. Until "childless", the group has one process besides the command.
func TestTimelines(t *testing.T) {
	for _, c := range []struct{ script, want string }{
		{"1s childless, 1s exit 0", "3s TERM, 3s done"},
		{"1s childless, 1s exit 143", "3s TERM, 3s done with 143"},
		{"1s childless, 1s exit 1", "1s TERM, 1s done with 1"},
		{"1s childless, 1s exit 0, 2s signal 1", "2s TERM, 2s done, signal 1"},
		{"1s childless, 1s exit 0, 2s kill", "2s TERM, 2s done"},
		{"0s signal 2, 1s childless, 1s exit 130", "1s TERM, 1s done with 130, signal 2"},
		// After a normal exit, a daemon has half a second to detach.
		{"1s exit 1, 4s childless", "1.5s TERM, 4.1s done with 1, 1 left"},
		{"1s exit 0, 4s childless", "3s TERM, 4.1s done, 1 left"},
		{"1s exit 128, 4s childless", "1.5s TERM, 4.1s done with 128, 1 left"},
		{"1s exit 193, 4s childless", "1.5s TERM, 4.1s done with 193, 1 left"},
		{"1s exit 192, 4s childless", "1s TERM, 4.1s done with 192, 1 left"},
		{"0s ^C, 1s exit 0, 4s childless", "3s TERM, 4.1s done, 1 left"},
		{"0s ^C, 1s exit 1, 4s childless", "1s TERM, 4.1s done with 1, 1 left"},
		// Awaited descendants have no limit, and their end is the end of the command.
		{"0s await, 1s exit 1, 30s childless", "30.1s TERM, 30.1s done with 1"},
		{"0s await, 1s exit 0, 30s childless", "32.1s TERM, 32.1s done"},
		{"0s await, 1s exit 0, 20s stop, 21s childless", "20s TERM, 21.1s done with 143, 1 left"},
		{"0s await, 1s exit 0, 20s signal 2, 21s childless", "20s TERM, 21.1s done with 143, signal 2, 1 left"},
		{"0s await, 1s exit 137, 4s childless", "1s TERM, 4.1s done with 137, 1 left"},
		// A command that has received ^C with us has two seconds to handle it.
		{"0s shared, 1s stop, 4s childless, 4s exit 1", "3s TERM, 4s done with 1"},
		{"0s shared, 1s stop, 2s childless, 2s exit 1", "2s TERM, 2s done with 1"},
		{"0s shared, 0s childless, 1s stop, 2s kill, 4s exit 137", "2s TERM, 4s done with 137"},
		{"0s signal 15, 1s stop, 4s exit 0, 5s childless", "1s TERM, 5.1s done"},
		{"0s childless, 1s stop", "1s TERM, 16s done with 137, survivor"},
		{"0s childless, 1s kill", "1s TERM, 6s done with 137, survivor"},
		{"0s childless, 1s gone, 2s exit 137", "1s TERM, 2s done with 137, guard lost"},
		{"0s childless, 1s gone", "1s TERM, 16s done with 137, guard lost, survivor"},
		{"0s childless, 0s expired, 1s gone", "1s TERM, 6s done with 137, survivor"},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := play(t, c.script); got != c.want {
				t.Errorf("%s: got %q, want %q", c.script, got, c.want)
			}
		})
	}
}

// newScriptedGroup returns a group that no guard reports on. Its signals reach a stand-in.
func newScriptedGroup(t *testing.T) *group {
	standIn := exec.Command("/bin/sh", "-c", "exec "+as("stand-in"))
	standIn.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	in, _ := standIn.StdinPipe()
	out, _ := standIn.StdoutPipe()
	if err := standIn.Start(); err != nil {
		t.Fatal(err)
	}
	fmt.Fprintln(in)
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	_, control := newControlPipe(t)
	pid := standIn.Process.Pid
	return &group{
		id: pid, pgid: pid, pid: pid, guard: standIn, control: control,
		exited: make(chan struct{}), childless: make(chan struct{}), gone: make(chan struct{}), signalled: make(chan struct{}),
	}
}

func (g *group) termIsPending() bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", g.id))
	_, rest, _ := strings.Cut(string(status), "ShdPnd:")
	var pending uint64
	fmt.Sscanf(rest, "%x", &pending)
	return pending&(1<<(syscall.SIGTERM-1)) != 0
}

// play runs a script in steps of 100 ms, and describes what happens.
func play(t *testing.T, script string) string {
	g := newScriptedGroup(t)
	p := &Process{group: g, grace: 10 * time.Second, settle: 2 * time.Second, stop: make(chan struct{}), graceFrom: make(chan struct{}), kill: make(chan struct{}), done: make(chan struct{})}
	counted := countedCommands(t)
	sharedCount().add()
	var story []string
	begun := time.Now()
	for ; ; time.Sleep(100 * time.Millisecond) {
		synctest.Wait()
		for event := range strings.SplitSeq(script, ", ") {
			if words := strings.Fields(event); words[0] == time.Since(begun).String() {
				n, _ := strconv.Atoi(words[len(words)-1])
				map[string]func(){
					"exit":      func() { g.status = syscall.WaitStatus(n << 8); close(g.exited) },
					"signal":    func() { g.outsideSignal = syscall.Signal(n); close(g.signalled) },
					"childless": func() { close(g.childless) },
					"gone":      func() { close(g.gone) },
					"expired":   func() { g.expired = true },
					"^C":        func() { g.interrupted = true },
					"shared":    func() { g.ownInterrupts = func(bool) bool { return true } },
					"stop":      func() { go p.Stop(context.Background()) },
					"kill":      p.killNow,
					"await":     func() { p.descendants, p.awaited = AwaitAll, make(chan struct{}) },
				}[words[1]]()
			}
		}
		if time.Since(begun) == 0 {
			go p.supervise()
		}
		synctest.Wait()
		if story == nil && g.termIsPending() {
			story = append(story, fmt.Sprint(time.Since(begun), " TERM"))
		}
		if _, err := g.control.Stat(); err != nil || time.Since(begun) > time.Minute {
			break
		}
	}
	if !wait.IsClosed(g.gone) {
		close(g.gone)
	}
	exit, err := p.Wait()
	story = append(story, strings.TrimSuffix(fmt.Sprint(time.Since(begun), " done with ", exit.Code), " with 0"))
	add := func(happened bool, what ...any) {
		if happened {
			story = append(story, fmt.Sprint(what...))
		}
	}
	var survivors *SurvivorError
	ending := p.Ending()
	add(ending.Signal != 0, "signal ", int(ending.Signal))
	add(ending.Leftovers != 0, ending.Leftovers, " left")
	add(errors.Is(err, ErrGuardLost), "guard lost")
	add(errors.As(err, &survivors) && slices.Equal(survivors.PIDs, []int{g.pid}), "survivor")
	add((countedCommands(t) > counted) != (err != nil), "only a command whose end is not proven may still count")
	return strings.Join(story, ", ")
}

// Each update comes after a third of the time that was left, and tells the guard the new deadline.
func TestDeadlineUpdates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		guardEnd, control := newControlPipe(t)
		answers, begun, before := []time.Duration{3 * time.Hour, time.Millisecond, 0}, time.Now(), sleepAwareNow()
		var asked []time.Duration
		p := &Process{group: &group{control: control}, kill: make(chan struct{}), remaining: func() time.Duration {
			asked = append(asked, time.Since(begun))
			return answers[len(asked)-1]
		}}
		p.updateDeadline()
		if got := fmt.Sprint(asked); got != "[0s 1h0m0s 1h0m0.01s]" || !wait.IsClosed(p.kill) {
			t.Errorf("asked at %s, killed: %t", got, wait.IsClosed(p.kill))
		}
		control.Close()
		var first int64
		if err := binary.Read(guardEnd, binary.NativeEndian, &first); err != nil || first < before+int64(answers[0]) || first > sleepAwareNow()+int64(answers[0]) {
			t.Errorf("got a deadline in %v, %v", time.Duration(first-before), err)
		}
	})
}

func TestStoppedGuardBlocksNoUpdate(t *testing.T) {
	guardEnd, control, err := controlSockets()
	if err != nil {
		t.Fatal(err)
	}
	defer guardEnd.Close()
	defer control.Close()
	control.SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
	control.Write(make([]byte, 1<<22))
	control.SetWriteDeadline(time.Time{})
	if left := (&group{control: control}).sendDeadline(func() time.Duration { return time.Hour }); left != time.Hour {
		t.Errorf("got %v", left)
	}
}

func TestReports(t *testing.T) {
	reports, guard := newControlPipe(t)
	binary.Write(guard, binary.NativeEndian, []report{
		{guardSignalled, 1}, {commandStopped, 0}, {commandStopped, 0}, {guardSignalled, 15}, {deadlinePassed, 0},
	})
	guard.Close()
	g := &group{stops: make(chan struct{}, 1), exited: make(chan struct{}), gone: make(chan struct{}), signalled: make(chan struct{})}
	g.readGuard(reports)
	if g.outsideSignal != syscall.SIGHUP || len(g.stops) != 1 || !g.expired || !wait.IsClosed(g.exited) || g.exit() != (Exit{Code: 137, Signal: syscall.SIGKILL}) {
		t.Errorf("got %+v", g)
	}
}

// Only a command that has the terminal can have received ^C or ^\ from the user.
func TestTypedSignals(t *testing.T) {
	closed := make(chan struct{})
	close(closed)
	for sig, typed := range map[syscall.Signal]bool{syscall.SIGINT: true, syscall.SIGQUIT: true, syscall.SIGHUP: false} {
		for _, tty := range []*terminal{nil, {}} {
			p := &Process{group: &group{id: os.Getpid(), tty: tty, exited: closed, childless: closed, signalled: closed, outsideSignal: sig, status: syscall.WaitStatus(sig)}}
			p.examineEnding(nil)
			if want := typed && tty != nil; p.ending.Typed != want || p.result().Interrupted != want {
				t.Errorf("%v, terminal %t: got %+v and %+v", sig, tty != nil, p.ending, p.result())
			}
		}
	}
}

// The watch waits for a signal only if the command has ended after one, and a terminal can have sent it.
func TestWaitForInterrupt(t *testing.T) {
	for _, c := range [][2]bool{{false, false}, {false, true}, {true, false}, {true, true}} {
		g := &group{exited: make(chan struct{}), interrupted: c[1], ownInterrupts: func(expected bool) bool { return expected }}
		if c[0] {
			close(g.exited)
		}
		if got := g.interruptedWithUs(); got != (c[0] && c[1]) {
			t.Errorf("exited and interrupted %v: waits: %t", c, got)
		}
	}
	testprocess.Eventually(t, "a watch without a delay", func() bool {
		begun := time.Now()
		return !watchInterrupts()(!hasTerminal()) && time.Since(begun) < signalDelay
	})
}

func TestKillUntilGuardConfirms(t *testing.T) {
	g, later := newScriptedGroup(t), newScriptedGroup(t)
	for _, s := range []*exec.Cmd{g.guard, later.guard} {
		defer func() { syscall.Kill(-s.Process.Pid, syscall.SIGKILL); s.Wait() }()
	}
	p, members := &Process{group: g}, g.members()
	expectSurvivors := func(want ...int) {
		t.Helper()
		if got := p.survivors(); !slices.Equal(got, want) {
			t.Errorf("got the survivors %v, want %v", got, want)
		}
	}
	expectSurvivors(members[0], g.id)
	g.pid = members[0]
	expectSurvivors(g.pid)
	g.pid = g.id
	close(g.exited)
	expectSurvivors(members...)

	g.kill()
	g.id = later.id // its process stands for one that was being started
	testprocess.Eventually(t, "the new process to be killed", func() bool { return !g.empty() && len(g.members()) == 0 })
	if g.empty() {
		t.Error("the group is empty before the guard has confirmed it")
	}
	if close(g.childless); !g.empty() {
		t.Error("the group is not empty")
	}
}
