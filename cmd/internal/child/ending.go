package child

import (
	"syscall"
	"time"

	"github.com/simba-go/simba/internal/wait"
)

// An Ending has the signs that a command has not finished its work, whatever its exit code.
type Ending struct {
	// Signal is a request to end that the guard has received from outside, or 0. Service managers
	// send it to all processes, so the command has most likely received it too. Always 0 on Windows.
	Signal syscall.Signal
	// Typed means that Signal is that of ^C or ^\, and that the command had the terminal.
	Typed bool
	// Leftovers is the number of processes that had to be stopped after the command had ended by itself.
	Leftovers int
	// Daemons is the number of processes that live on, in a separate session. Only Linux finds them.
	Daemons int
	// StoppedDaemons is the number of Leftovers that [Config.SpareAfterFailure] would have spared.
	StoppedDaemons int
}

// Exited is closed when the command itself has ended, and the descendants that are to be awaited.
// Its group may still exist.
func (p *Process) Exited() <-chan struct{} {
	if p.awaited != nil {
		return p.awaited
	}
	return p.group.exited
}

// Ending returns the circumstances of the command's end, once its whole group is gone.
func (p *Process) Ending() Ending {
	<-p.done
	return p.ending
}

// examineEnding sets p.ending for a command that has ended by itself. It must precede the SIGTERM
// of this process, which the guard receives too.
func (p *Process) examineEnding(settled <-chan time.Time) {
	p.ending.Leftovers, p.ending.Daemons = len(p.group.members()), p.group.daemons()
	if code := p.group.exit().Code; !p.cutShort && (code == 0 || code == 128+termSignal) {
		select {
		case <-settled:
		case <-p.group.signalled:
		case <-p.kill:
		}
	}
	if wait.IsClosed(p.group.signalled) {
		p.ending.Signal = p.group.outsideSignal
		p.ending.Typed = p.group.foreground() && (p.ending.Signal == interruptSignal || p.ending.Signal == quitSignal)
	}
}
