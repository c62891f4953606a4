//go:build linux || darwin

package child

import (
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A terminal is our controlling terminal while the group of a command has its foreground, or is about to get it.
type terminal struct {
	fd    int
	own   int           // our process group
	group int           // the command's
	modes *unix.Termios // as they were before
	end   chan struct{}
	jobs  sync.WaitGroup
}

// chooseTerminal decides how the command uses the terminal: it takes the foreground, or joins our
// process group, or neither. See terminalOf for background.
func (g *group) chooseTerminal(streams [3]*os.File) (background bool) {
	if g.detached {
		return false
	}
	g.tty, background = terminalOf(streams[0], g.id)
	alone := g.tty != nil && !isPipe(streams[1]) && !isPipe(streams[2]) && !hasPeers()
	// Our group has no id if its leader is outside our PID namespace.
	if findsDescendants() && !alone && streams[0] == os.Stdin && syscall.Getpgrp() > 0 && hasTerminal() {
		g.tty, g.pgid, g.ownInterrupts = nil, syscall.Getpgrp(), watchInterrupts()
	}
	return background
}

// hasPeers reports whether our process group has processes other than this one, its ancestors and
// its children. The rest of a pipeline is among them, even if our output does not go there.
func hasPeers() bool {
	parents := make(map[int]int)
	for _, p := range groupProcs(syscall.Getpgrp()) {
		if p.parent != os.Getpid() {
			parents[p.pid] = p.parent
		}
	}
	for pid := os.Getpid(); pid != 0; {
		parent := parents[pid]
		delete(parents, pid)
		pid = parent
	}
	return len(parents) > 0
}

// isPipe also accepts sockets, with which ksh makes pipelines.
func isPipe(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0
}

// hasTerminal reports whether this process has a controlling terminal.
func hasTerminal() bool {
	f, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err == nil {
		f.Close()
	}
	return err == nil
}

// terminalOf returns the terminal that a command with this stdin should get, if any. background means that stdin is our
// controlling terminal but we are in its background.
func terminalOf(stdin *os.File, group int) (t *terminal, background bool) {
	fd := int(stdin.Fd())
	front, err := foregroundOf(fd)
	if err != nil {
		return nil, false // not our controlling terminal, so reading from it stops no process
	}
	if front != syscall.Getpgrp() {
		return nil, true
	}
	modes, _ := unix.IoctlGetTermios(fd, getModes)
	return &terminal{fd: fd, own: front, group: group, modes: modes, end: make(chan struct{})}, false
}

func foregroundOf(fd int) (pgid int, err error) {
	return unix.IoctlGetInt(fd, unix.TIOCGPGRP)
}

// give is called when the command has got the foreground.
func (t *terminal) give(stopped func() bool, stops <-chan struct{}) {
	// We are in the background now. Ignore SIGTTOU, so that neither writing our log (stty tostop) nor taking the terminal back stops
	// us. Do this after the start of the command, which would inherit it.
	signal.Ignore(syscall.SIGTTOU)
	t.jobs.Go(func() { t.followStops(stopped, stops) })
}

// takeBack puts our own group into the foreground again. If the command was killed (broken), it also restores the modes of the
// terminal.
func (t *terminal) takeBack(broken bool) {
	close(t.end)
	t.jobs.Wait()
	signal.Ignore(syscall.SIGTTOU)
	defer signal.Reset(syscall.SIGTTOU)
	if !t.move(t.group, t.own) {
		return
	}
	if broken && t.modes != nil {
		_ = unix.IoctlSetTermios(t.fd, setModes, t.modes)
	}
}

// move replaces one foreground group by another. It does nothing if a third group, such as the shell's, has the foreground.
func (t *terminal) move(from, to int) bool {
	front, err := foregroundOf(t.fd)
	if err != nil || front != from {
		return false
	}
	return unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, to) == nil
}

// followStops suspends us when the terminal suspends the command. The shell waits for us and does not see the command, so if only
// the command were stopped, the terminal would be blocked.
func (t *terminal) followStops(stopped func() bool, stops <-chan struct{}) {
	for {
		if stopped() {
			t.suspend()
		}
		select {
		case <-t.end:
			return
		case <-stops:
		}
	}
}

// suspend stops our own group, as ^Z does, and continues the command when we are continued.
func (t *terminal) suspend() {
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	defer signal.Stop(continued)
	// We may have the terminal already: the command stopped in the background, and the user typed fg.
	if front, _ := foregroundOf(t.fd); front != t.own {
		t.move(t.group, t.own)
		_ = syscall.Kill(0, syscall.SIGTSTP)
		select {
		case <-continued:
		case <-t.end:
		case <-time.After(100 * time.Millisecond):
			// The system does not stop a group that no shell could continue. In this case the command continues.
		}
	}
	t.move(t.own, t.group) // not after bg: the shell has the terminal
	_ = syscall.Kill(-t.group, syscall.SIGCONT)
}
