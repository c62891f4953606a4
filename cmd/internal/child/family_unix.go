//go:build linux || darwin

package child

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// A family finds the processes of a command that has no guard. This process adopts the orphans of
// all such commands, so the tree of processes does not show whose they are.
type family struct {
	// sessions are that of the command, and those that its descendants have begun, as su -c does.
	// A process cannot join an existing session, so all their processes belong to the command.
	sessions map[int]bool
	marks    []string // see Config.Marks
	since    uint64   // the start of the command; see proc.started
}

// members returns the live processes, and remembers their sessions for the time when their parents
// have ended. On macOS it finds none.
func (f *family) members() (members []proc) {
	if !findsDescendants() {
		return nil
	}
	self, isMember := syscall.Getpid(), map[int]bool{}
	for _, p := range descendants(self, 0) { // parents first
		session, err := unix.Getsid(p.pid)
		if !isMember[p.parent] && !f.sessions[session] && (p.parent != self || !f.hasLeft(p)) {
			continue
		}
		isMember[p.pid] = true
		if err == nil && !p.zombie {
			f.sessions[session], members = true, append(members, p)
		}
	}
	return members
}

// hasLeft reports whether a child of this process is a daemon that the command has started.
func (f *family) hasLeft(p proc) bool {
	_, isCommand := guards.Load(p.pid)
	return !isCommand && len(f.marks) > 0 && p.started >= f.since && hasVariables(p.pid, f.marks)
}
