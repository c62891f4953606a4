//go:build linux || darwin

package child

import (
	"slices"
	"syscall"
)

// Signal sends a signal to the command's group, and does nothing else. Once the group is gone, it has no effect.
func (p *Process) Signal(sig syscall.Signal) {
	p.signals.Lock()
	defer p.signals.Unlock()
	if !p.released {
		p.group.signal(sig, false)
	}
}

// proc is a process, as the system lists it.
type proc struct {
	pid, parent, pgid int
	stopped, zombie   bool
	nested            bool // it runs under a further guard, whose own simba asks it to end
}

// procs returns the processes of the command, or without all, those in its process group.
func (g *group) procs(all bool) []proc {
	var procs []proc
	if findsDescendants() && isClosed(g.childless) {
		return nil
	}
	if isClosed(g.gone) {
		procs = findStrays(g.id)
	} else {
		procs = descendants(g.id, g.pid)
	}
	return slices.DeleteFunc(procs, func(p proc) bool { return p.zombie || !all && p.pgid != g.pgid && p.pid != g.pid })
}

// signal sends sig to each process once: many programs end immediately after a second SIGTERM.
func (g *group) signal(sig syscall.Signal, all bool) {
	procs := g.procs(all) // first, so that the processes of a signal handler are not among them
	_ = syscall.Kill(-g.id, sig)
	for _, p := range procs {
		if p.pgid != g.id && !p.nested {
			_ = syscall.Kill(p.pid, sig) // it may have ended, or belong to a different user
		}
	}
}

// spareDaemons restricts terminate, kill, members and empty to the command's process group.
func (g *group) spareDaemons() { g.sparing = true }

// terminate sends SIGTERM. SIGCONT lets stopped processes handle it.
func (g *group) terminate() {
	g.signal(syscall.SIGTERM, !g.sparing)
	g.signal(syscall.SIGCONT, !g.sparing)
}

// kill leaves the guard alive, which must adopt the processes that are being started right now.
func (g *group) kill() {
	g.killing = true
	if !g.sparing {
		killDescendants(g.id, g.pid)
	}
	for _, pid := range g.members() {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	_ = syscall.Kill(g.id, syscall.SIGCONT)
}

func (g *group) killCommand() {
	if !isClosed(g.exited) {
		_ = syscall.Kill(g.pid, syscall.SIGKILL)
		_ = syscall.Kill(g.id, syscall.SIGCONT) // a stopped guard would not report it
	}
}

func killDescendants(guard, command int) {
	for _, p := range descendants(guard, command) {
		_ = syscall.Kill(p.pid, syscall.SIGKILL)
	}
	if !findsDescendants() {
		_ = syscall.Kill(-guard, syscall.SIGKILL)
	}
}

// members returns the processes that have to end.
func (g *group) members() []int {
	var pids []int
	for _, p := range g.procs(!g.sparing) {
		pids = append(pids, p.pid)
	}
	return pids
}

// empty reports whether all members have ended. After kill, it kills those that are new. A list can
// miss a process that forks and exits, so the guard must confirm that it has no child.
func (g *group) empty() bool {
	if g.killing {
		g.kill()
	}
	return (g.sparing || isClosed(g.childless) || isClosed(g.gone)) && len(g.members()) == 0
}
