package child

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	getModes = unix.TCGETS
	setModes = unix.TCSETS
)

// dieWithParent makes the kernel kill the new process when the thread that creates it ends: see launch.start.
func dieWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }

// ownExecutable returns a path to the program that is running, even if its file has been replaced since.
func ownExecutable() string { return "/proc/self/exe" }

// renameSelf changes the name that ps and killall use for this process.
func renameSelf(name string) { _ = os.WriteFile("/proc/self/comm", []byte(name), 0) }

// sleepAwareNow returns the time in nanoseconds of a clock that all processes share and that counts time asleep.
func sleepAwareNow() int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic("simba: no CLOCK_BOOTTIME: " + err.Error()) // every Linux since 2.6.39 has it
	}
	return ts.Nano()
}

// adoptOrphans makes this process the parent of all descendants whose own parent ends.
func adoptOrphans() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) } // Linux 3.4 and later

// adopting says that AdoptOrphans was called.
var adopting bool

// AdoptOrphans makes this process adopt what a killed guard leaves behind, so that it can be stopped.
// It also reaps all orphans, which the first process of a container must do. Call it before [Start].
func AdoptOrphans() {
	adopting = true
	adoptOrphans()
	for _, p := range descendants(os.Getpid(), 0) { // as after: sidecar & exec simba
		spared.Store(p.pid, nil)
	}
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, syscall.SIGCHLD)
	go func() {
		for ; ; <-ended {
			children := childFinder()(os.Getpid())
			// A store's client may have started a program, and must find its status.
			time.Sleep(reapDelay)
			for !reapOrphans(children) {
				time.Sleep(reapDelay)
			}
		}
	}()
}

const reapDelay = 200 * time.Millisecond

// reapOrphans reaps those of children that have ended and are not awaited. During the start of a
// process it cannot tell them apart, and returns false.
func reapOrphans(children []proc) bool {
	if starting.Load() > 0 {
		return false
	}
	for _, p := range children {
		if _, isGuard := guards.Load(p.pid); p.zombie && !isGuard {
			_, _ = syscall.Wait4(p.pid, nil, syscall.WNOHANG, nil)
			spared.Delete(p.pid)
		}
	}
	return true
}

// hasExited reports whether a child has ended. It does not take its status.
func hasExited(pid int) bool {
	var info unix.Siginfo
	err := unix.Waitid(unix.P_PID, pid, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return err == unix.ECHILD || err == nil && info.Signo != 0
}
