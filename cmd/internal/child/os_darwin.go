package child

import (
	"os"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	getModes = unix.TIOCGETA
	setModes = unix.TIOCSETA

	stateStopped = 4 // SSTOP of <sys/proc.h>
	stateZombie  = 5 // SZOMB
)

// dieWithParent does nothing, since macOS has no parent-death signal. The guard kills the command.
func dieWithParent(*syscall.SysProcAttr) {}

func ownExecutable() string {
	path, err := os.Executable()
	if err != nil {
		return os.Args[0]
	}
	return path
}

// renameSelf does nothing, since macOS derives the name from the file.
func renameSelf(string) {}

// sleepAwareNow returns the time in nanoseconds of a clock that all processes share and that counts time asleep.
func sleepAwareNow() int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil { // on macOS this clock counts time asleep
		panic("simba: no CLOCK_MONOTONIC: " + err.Error())
	}
	return ts.Nano()
}

// findsDescendants returns false: macOS has no subreaper, so it knows only the process group.
func findsDescendants() bool { return false }

func adoptOrphans() {}

// descendants returns the guard's group without the guard, and the command even if it has left it.
func descendants(guard, command int) []proc {
	procs := findStrays(guard)
	info, err := unix.SysctlKinfoProc("kern.proc.pid", command)
	if err == nil && int(info.Eproc.Ppid) == guard && int(info.Eproc.Pgid) != guard {
		procs = append(procs, proc{pid: command, parent: guard, pgid: int(info.Eproc.Pgid)})
	}
	return procs
}

// findStrays returns the processes of a command whose guard has ended.
func findStrays(guard int) []proc {
	return slices.DeleteFunc(groupProcs(guard), func(p proc) bool { return p.pid == guard })
}

// groupProcs lists the processes of a group, without zombies.
func groupProcs(pgid int) []proc {
	infos, err := unix.SysctlKinfoProcSlice("kern.proc.pgrp", pgid)
	if err != nil {
		return nil
	}
	var procs []proc
	for _, info := range infos {
		if info.Proc.P_stat != stateZombie {
			procs = append(procs, proc{pid: int(info.Proc.P_pid), pgid: pgid, stopped: info.Proc.P_stat == stateStopped})
		}
	}
	return procs
}

// claimWill is always false: a process that has left the group may still work.
func (launch) claimWill() bool { return false }

// hasExited reports whether a child has ended. It may miss one that was not reaped yet.
func hasExited(pid int) bool { return unix.Kill(pid, 0) == unix.ESRCH }
