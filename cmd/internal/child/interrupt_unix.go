//go:build linux || darwin

package child

import (
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/simba-go/simba/internal/wait"
	"golang.org/x/sys/unix"
)

// signalDelay is how much later than the command this process may notice a signal to both. On a busy
// machine, one thread can reap the command while the thread with the signal waits for a processor.
// With --stop-signal at a terminal, simba waits this long after a command has exited by itself.
const signalDelay = 300 * time.Millisecond

// watchInterrupts returns a function that ends the watch, and reports whether this process has
// received the signal of ^C or ^\ meanwhile. With expected, it waits for one that is on its way.
func watchInterrupts() (seen func(expected bool) bool) {
	received := notifyUnlessIgnored(syscall.SIGINT, syscall.SIGQUIT)
	return func(expected bool) bool {
		if expected && hasTerminal() {
			select {
			case <-received:
				signal.Stop(received)
				return true
			case <-time.After(signalDelay):
			}
		}
		signal.Stop(received) // waits for a signal that is being delivered
		return len(received) > 0
	}
}

func notifyUnlessIgnored(signals ...os.Signal) chan os.Signal {
	received := make(chan os.Signal, 1)
	for _, sig := range signals {
		if !signal.Ignored(sig) {
			signal.Notify(received, sig)
		}
	}
	return received
}

// interruptedWithUs reports whether the command is in our process group, and ^C or ^\ may have
// reached both. Call it once.
func (g *group) interruptedWithUs() bool {
	return g.ownInterrupts != nil && g.ownInterrupts(wait.IsClosed(g.exited) && (g.interrupted || g.expectInterrupt))
}

// interruptedAlone reports whether the command has failed after ^C or ^\ had reached its own
// process group. Call it after the command has exited.
func (g *group) interruptedAlone() bool { return g.interrupted && g.exit().Code != 0 }

// sawInterrupt is like interruptedAlone, whatever the exit code.
func (g *group) sawInterrupt() bool { return g.interrupted }

// missedInterrupt says that a command had the terminal when ^C ended it.
var missedInterrupt atomic.Bool

// PassInterruptOn ends this process by SIGINT if the user has typed ^C, because a shell continues
// its script or loop after a program that has only exited with 130. received says whether this
// process has received SIGINT itself. If only a command has, the rest of our process group gets it now.
// PassInterruptOn returns if there was no ^C, or no shell waits at a terminal.
func PassInterruptOn(received bool) {
	session, _ := unix.Getsid(0)
	if !received && !missedInterrupt.Load() || !hasTerminal() || session == os.Getpid() {
		return
	}
	target := 0
	if received {
		target = os.Getpid()
	}
	signal.Reset(syscall.SIGINT)
	_ = syscall.Kill(target, syscall.SIGINT)
	time.Sleep(time.Second) // a different thread may handle the signal
}
