package runner

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/simba-go/simba/cmd/internal/exit"
)

// Signals turns signals that end this process into contexts.
type Signals struct {
	StopRequested context.Context // done after the first signal, with a [*exit.SignalError] as its cause
	KillRequested context.Context // done after the second signal
	stoppedAt     time.Time       // of the first signal; set before StopRequested is done
	// arrived reports whether the first signal has reached this process, even if StopRequested is
	// not done yet. It may be nil.
	arrived func() bool
}

// HandleSignals subscribes to the signals that end this process. The third one ends it at once.
func HandleSignals() *Signals {
	StopRequested, stop := context.WithCancelCause(context.Background())
	killRequested, kill := context.WithCancelCause(context.Background())
	received, first := make(chan os.Signal, 3), make(chan os.Signal, 1)
	for _, sig := range []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT} {
		// nohup ignores SIGHUP, and a shell ignores SIGINT for background jobs. Both stay ignored.
		if !signal.Ignored(sig) {
			signal.Notify(received, sig)
			signal.Notify(first, sig)
		}
	}
	s := &Signals{StopRequested: StopRequested, KillRequested: killRequested}
	s.arrived = func() bool {
		flushSignals()
		return len(first) > 0
	}
	go func() {
		next := withoutRepeats(received)
		sig := next()
		s.stoppedAt = time.Now()
		stop(exit.BySignal(sig))
		kill(exit.BySignal(next()))
		os.Exit(exit.BySignal(next()).Code())
	}()
	return s
}

// flushSignals returns when the signals that were sent to this process are in their channels.
func flushSignals() {
	awaitSignalHandlers()
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGTERM)
	signal.Stop(c) // waits until package signal has delivered all that the runtime has
}

// withoutRepeats returns a function that waits for the next signal. It counts SIGTERM and SIGHUP
// within a second as one, because programs such as timeout(1) send one request twice. People type
// the other signals, and mean each of them.
func withoutRepeats(received <-chan os.Signal) (next func() os.Signal) {
	var last time.Time
	return func() os.Signal {
		for {
			switch s := <-received; {
			case s != syscall.SIGTERM && s != syscall.SIGHUP:
				return s
			case time.Since(last) >= time.Second:
				last = time.Now()
				return s
			}
		}
	}
}

// stopsWithin reports whether simba has received a signal to end, and waits for one for up to d.
func (s *Signals) stopsWithin(d time.Duration) bool {
	select {
	case <-s.StopRequested.Done():
	case <-time.After(d):
	}
	return s.stopping()
}

// stopping reports whether simba has received a signal to end. No timer can decide that: after a
// stall of this process, it expires before a signal from the time of the stall has been handled.
func (s *Signals) stopping() bool {
	if s.StopRequested.Err() == nil && s.arrived != nil && s.arrived() {
		<-s.StopRequested.Done()
	}
	return s.StopRequested.Err() != nil
}

// stoppedAfter reports whether simba has received its first signal to end after t.
func (s *Signals) stoppedAfter(t time.Time) bool {
	return s.stopping() && s.stoppedAt.After(t)
}
