package child

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/simba-go/simba/internal/testkit/testmachine"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// console is a terminal with a running shell, as its user sees it.
type console struct {
	t    *testing.T
	pty  *testprocess.Terminal
	seen bytes.Buffer
}

// newConsole opens a terminal and starts a program there, as the leader of the session. $PARENT runs parentMain.
func newConsole(t *testing.T, args ...string) *console {
	t.Helper()
	pty, tty := testprocess.OpenTerminal(t)
	defer tty.Close()
	exe := testmachine.Executable(t)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), "PS1=", "ENV=", "PARENT="+exe, roleVar+"="+roleParent, quickExit)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL); cmd.Wait() })
	return &console{t: t, pty: pty}
}

func (c *console) typeKeys(keys string) {
	c.t.Helper()
	c.pty.Type(keys)
}

// waitForText waits until the terminal has shown text, and discards the output up to there.
func (c *console) waitForText(text string) {
	c.t.Helper()
	c.readUntil(text)
}

// started waits until parentMain reports that its command runs, and returns parentMain's process id. It discards only that line,
// because the command may have printed something before.
func (c *console) started() (parent int) {
	c.t.Helper()
	before := c.readUntil("started ")
	line := c.readUntil("\r\n")
	after := c.seen.String()
	c.seen.Reset()
	c.seen.WriteString(before + after)
	if _, err := fmt.Sscan(line[strings.LastIndexByte(line, ' ')+1:], &parent); err != nil {
		c.t.Fatalf("%q: %v", line, err)
	}
	return parent
}

// readUntil is waitForText, and returns the output before the text.
func (c *console) readUntil(text string) string {
	c.t.Helper()
	c.pty.SetReadDeadline(time.Now().Add(testTimeout))
	buf := make([]byte, 1024)
	for {
		if before, after, found := strings.Cut(c.seen.String(), text); found {
			c.seen.Reset()
			c.seen.WriteString(after)
			return before
		}
		n, err := c.pty.Read(buf)
		c.seen.Write(buf[:n])
		if err != nil && !errors.Is(err, syscall.EINTR) {
			c.t.Fatalf("the terminal does not show %q but %q: %v", text, &c.seen, err)
		}
	}
}

// readsTwoLines prints sums, which distinguish its output from the echo of the terminal.
const readsTwoLines = `'echo ready $((0+0)); read a; echo got $a $((1+1)); read b; echo got $b $((2+2))'`

func TestTerminalIsTheCommands(t *testing.T) {
	c := newConsole(t, "/bin/sh", "-i")
	c.typeKeys("$PARENT sh -c " + readsTwoLines + "\n")
	c.waitForText("ready 0")
	c.typeKeys("one\n")
	c.waitForText("got one 2")
	c.typeKeys("two\n")
	c.waitForText("got two 4")
	c.waitForText("exit 0 false <nil>")
	c.typeKeys("echo shell $((3+3))\n")
	c.waitForText("shell 6")
}

func TestSuspendAndContinue(t *testing.T) {
	c := newConsole(t, "/bin/sh", "-i")
	c.typeKeys("$PARENT sh -c " + readsTwoLines + "\n")
	parent := c.started()
	c.waitForText("ready 0")
	c.typeKeys("one\n")
	c.waitForText("got one 2")
	c.typeKeys("\x1a")
	testprocess.Eventually(t, "the parent to stop too", func() bool { return stopped(parent) })
	c.typeKeys("echo shell $((3+3))\n")
	c.waitForText("shell 6")
	c.typeKeys("fg\n")
	c.typeKeys("two\n")
	c.waitForText("got two 4")
	c.waitForText("exit 0 false <nil>")
}

// TestSuspendAndContinueInBackground: a command that is continued in the background does not get the terminal. When it reads from
// the terminal, both stop again.
func TestSuspendAndContinueInBackground(t *testing.T) {
	c := newConsole(t, "/bin/sh", "-i")
	c.typeKeys("$PARENT sh -c " + readsTwoLines + "\n")
	parent := c.started()
	c.waitForText("ready 0")
	c.typeKeys("\x1a")
	testprocess.Eventually(t, "the parent to stop too", func() bool { return stopped(parent) })
	c.typeKeys("bg; echo shell $((3+3))\n")
	c.waitForText("shell 6")
	testprocess.Eventually(t, "the parent to stop too", func() bool { return stopped(parent) })
	c.typeKeys("echo shell $((4+4))\n")
	c.waitForText("shell 8")
	c.typeKeys("fg\n")
	c.typeKeys("one\n")
	c.waitForText("got one 2")
	c.typeKeys("two\n")
	c.waitForText("got two 4")
	c.waitForText("exit 0 false <nil>")
}

// TestSuspendWithoutJobControl: nothing is suspended without a shell that could continue it.
func TestSuspendWithoutJobControl(t *testing.T) {
	c := newConsole(t, os.Args[0], "sh", "-c", strings.Trim(readsTwoLines, "'"))
	c.waitForText("ready 0")
	c.typeKeys("\x1a")
	c.typeKeys("one\n")
	c.waitForText("got one 2")
	c.typeKeys("two\n")
	c.waitForText("got two 4")
}

func TestInterrupted(t *testing.T) {
	c := newConsole(t, "/bin/sh", "-i")
	c.typeKeys("$PARENT sh -c " + readsTwoLines + "\n")
	c.waitForText("ready 0")
	c.typeKeys("\x03")
	c.waitForText("exit 130 true <nil>")
}

// TestTerminalIsGivenBack: a shell script does not take the terminal back, as an interactive shell does.
func TestTerminalIsGivenBack(t *testing.T) {
	c := newConsole(t, "/bin/sh", "-c", `$PARENT sh -c 'read a; echo got $a $((1+1))'; read b; echo script $b $((2+2))`)
	c.waitForText("started")
	c.typeKeys("one\n")
	c.waitForText("got one 2")
	c.waitForText("exit 0")
	c.typeKeys("two\n")
	c.waitForText("script two 4")
}

func TestTerminalIsGivenBackWhenTheCommandCannotStart(t *testing.T) {
	c := newConsole(t, "/bin/sh", "-c", `$PARENT /proc/version; $PARENT "$0"; read b; echo script $b $((2+2))`, textFile(t))
	c.waitForText("cannot be executed")
	c.waitForText("cannot be executed")
	c.typeKeys("two\n")
	c.waitForText("script two 4")
}

// textFile returns an executable file that is no program, which only execve detects.
func textFile(t *testing.T) string {
	t.Helper()
	path := t.TempDir() + "/text"
	if err := os.WriteFile(path, []byte("just text\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestTerminalModesAreRestored: a command that is killed cannot restore the modes of the terminal.
func TestTerminalModesAreRestored(t *testing.T) {
	c := newConsole(t, "/bin/sh", "-c", `$PARENT sh -c 'read a; stty raw -echo; kill -9 $$'; read b; echo script $b $((2+2))`)
	c.waitForText("started")
	before := c.pty.Modes()
	c.typeKeys("one\n")
	c.waitForText("exit 137")
	if after := c.pty.Modes(); before != after {
		t.Errorf("modes are %+v, want %+v as before", after, before)
	}
}

func TestBackgroundGetsEmptyInput(t *testing.T) {
	c := newConsole(t, "/bin/sh", "-i")
	c.typeKeys(`$PARENT sh -c 'read a; echo end of input $((1+1))' &` + "\n")
	c.waitForText("end of input 2")
	c.waitForText("exit 0")
}

// TestWhoHasTheTerminal: the command gets its guard's group only if no other process needs the terminal.
func TestWhoHasTheTerminal(t *testing.T) {
	const run = `$PARENT sh -c 'read -r _ _ _ _ group _ _ front _ </proc/$$/stat; echo "guard $((group==PPID)) front $((group==front))." >/dev/tty'`
	const taken, shared = "1 front 1", "0 front 1"
	for script, want := range map[string]string{
		run + "; :":                          taken,
		"sleep 1000 & exec " + run:           taken,
		"sleep 1000 & " + run + "; :":        shared,
		run + " </dev/null":                  shared,
		"out=$(" + run + ")":                 shared,
		"out=$(" + run + " 2>&1 >/dev/null)": shared,
	} {
		c := newConsole(t, "/bin/sh", "-c", script)
		c.waitForText("guard ")
		if got := c.readUntil("."); got != want {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}

// TestPassInterruptOn: only ^C ends the script that waits for us.
func TestPassInterruptOn(t *testing.T) {
	passes := as("passes")
	const waits = `'trap : INT; echo ready; until read code; do :; done; exit $code'`
	for _, c := range []struct{ command, keys, want string }{
		{passes + waits, "130", "130 interrupted"},
		{passes + waits, "1", "continues, 0 "},
		{passes + "'exit 130'", "", "continues, 0 "},
		{passes, "", "130 "},
		{`setsid sh -c "` + passes + `; exit"`, "", "continues, 0 "},
		{"exec " + passes, "", "continues, "},
	} {
		console := newConsole(t, "/bin/sh", "-c", `trap 'script=interrupted' INT; `+c.command+`; echo "$? $script."`)
		if c.keys != "" {
			console.waitForText("ready")
			console.typeKeys("\x03")
			console.waitForText("signalled\r\n")
			console.typeKeys("   " + c.keys + "\n") // a read that the signal interrupts may take a key
			console.waitForText("\r\n")
		}
		end := "."
		if strings.HasPrefix(c.command, "exec") {
			end, c.want = c.want, ""
		}
		if got := console.readUntil(end); got != c.want {
			t.Errorf("%s: got %q, want %q", c.command, got, c.want)
		}
	}
}

// TestWritingStopsNoParent: with tostop, the terminal stops processes that write in the background.
func TestWritingStopsNoParent(t *testing.T) {
	c := newConsole(t, "/bin/sh", "-i")
	c.typeKeys("stty tostop; $PARENT sh -c 'read a'\n")
	c.started()
}

// TestSuspendInSharedGroup: ^Z stops a pipeline only if a shell can continue it.
func TestSuspendInSharedGroup(t *testing.T) {
	const run = `$PARENT sh -c 'exec </dev/tty; echo ready $((0+0)); read a; echo got $a $((1+1))' </dev/null`
	c := newConsole(t, "/bin/sh", "-c", run)
	c.waitForText("ready 0")
	c.typeKeys("\x1a   one\n")
	c.waitForText("got one 2")

	c = newConsole(t, "/bin/sh", "-i")
	c.typeKeys(run + "\n")
	parent := c.started()
	c.waitForText("ready 0")
	c.typeKeys("\x1a")
	testprocess.Eventually(t, "the parent to stop", func() bool { return stopped(parent) })
	c.typeKeys("   sleep 0.05; echo shell $((3+3))\n")
	if c.waitForText("shell 6"); !stopped(parent) {
		t.Error("the group has continued without fg")
	}
	c.typeKeys("fg\none\n")
	c.waitForText("got one 2")
}

func TestLeaderOfTheSession(t *testing.T) {
	if !alone(t) {
		return
	}
	p, _ := start(t, Config{}, "read never")
	if stopNow(p); p.group.pgid != p.group.id {
		t.Error("a command with a different input has joined our group")
	}
	p, _ = start(t, Config{Stdin: os.Stdin}, "kill -STOP $$")
	<-p.group.stops
	if time.Sleep(20 * time.Millisecond); !p.group.commandStopped() {
		t.Error("the command has continued after SIGSTOP")
	}
	stopNow(p)

	p, err := Start(t.Context(), Config{Args: []string{"stty", "-echo"}})
	if err != nil {
		t.Fatal(err)
	}
	waitForExit(t, p)
	if modes, err := unix.IoctlGetTermios(0, getModes); err != nil || modes.Lflag&unix.ECHO != 0 {
		t.Errorf("the modes that a command has set were undone: %v", err)
	}
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // the collector closes forgotten files
	before := descriptors(t)
	front, err := Start(t.Context(), Config{Args: []string{"sleep", "1000"}})
	if err != nil {
		t.Fatal(err)
	}
	if p, err = Start(t.Context(), Config{Args: []string{"cat"}}); err != nil || waitForExit(t, p).Code != 0 {
		t.Errorf("in the background: got %v", err)
	}
	if stopNow(front); !hasTerminal() || descriptors(t) > before {
		t.Errorf("%d open descriptors, %d before", descriptors(t), before)
	}
	own := syscall.Getpgrp()
	if (&terminal{}).move(own+1, own) {
		t.Error("the terminal was taken from a third group")
	}

	begun := time.Now()
	if watchInterrupts()(true) || time.Since(begun) < signalDelay {
		t.Error("the watch has not waited for an expected signal")
	}
	for _, expected := range []bool{true, false} {
		seen, delivered := watchInterrupts(), notifyUnlessIgnored(syscall.SIGQUIT)
		syscall.Kill(os.Getpid(), syscall.SIGQUIT)
		if <-delivered; !seen(expected) {
			t.Errorf("expected %t: the watch has missed a signal", expected)
		}
	}
}
