//go:build linux || darwin

package child

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// A family has the sessions that were attached to a command without a guard when its stop began:
// its own, and those that its descendants had begun, as su -c does. A process cannot join an
// existing session, so all their processes belong to the command.
//
// A daemon has a separate session and has lost its parent, so it is not attached. One whose parent
// still waits for it when the stop begins looks like work, and is stopped.
//
// The id of an ended session could be reused, if all process ids were used up within one grace.
type family map[int]bool

// familyOf returns the sessions that are attached to a command now.
func familyOf(command int) family {
	f := family{command: true}
	for range 2 { // one look can miss a process whose parent is just exiting
		for _, m := range f.find(func(proc) bool { return true }) {
			f[m.session] = true
		}
	}
	return f
}

// members returns the live processes. On macOS it finds none.
//
// A session that begins during the stop may be a service that the command's cleanup restarts, even
// if its parent still waits for it, as pg_ctl does. So it counts only while su waits for it.
func (f family) members() (procs []proc) {
	for _, m := range f.find(switchesUser) {
		if !m.zombie {
			procs = append(procs, m.proc)
		}
	}
	return procs
}

// switchesUser reports whether p is one of the programs that begin a session for ordinary work.
func switchesUser(p proc) bool { return p.name == "su" || p.name == "runuser" }

type member struct {
	proc
	session int
}

// find returns the processes in the family's sessions, and their descendants. It follows a child
// into a further session only if follows accepts the parent.
func (f family) find(follows func(parent proc) bool) (found []member) {
	if !findsDescendants() {
		return nil
	}
	byID := map[int]member{}
	for _, p := range descendants(syscall.Getpid(), 0) { // parents first
		session, err := unix.Getsid(p.pid)
		if err != nil {
			continue // it has ended
		}
		parent, isChild := byID[p.parent]
		if f[session] || isChild && (session == parent.session || follows(parent.proc)) {
			byID[p.pid] = member{p, session}
			found = append(found, byID[p.pid])
		}
	}
	return found
}
