package runner

import (
	"os"
	"os/signal"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestFlushDeliversASentSignal(t *testing.T) {
	received := make(chan os.Signal, 1)
	signal.Notify(received, syscall.SIGHUP)
	defer signal.Stop(received)
	for range 20 {
		syscall.Kill(os.Getpid(), syscall.SIGHUP)
		flushSignals()
		expectEqual(t, "delivered signals", len(received), 1)
		<-received
	}
}

// A thread that has taken a signal, but waits for a processor, has all signals blocked.
func TestFlushWaitsForAStalledHandler(t *testing.T) {
	var handled atomic.Bool
	stalled := make(chan struct{})
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		var term, before unix.Sigset_t
		term.Val[0] = 1 << (syscall.SIGTERM - 1)
		unix.PthreadSigmask(unix.SIG_BLOCK, &term, &before)
		close(stalled)
		time.Sleep(50 * time.Millisecond)
		handled.Store(true)
		unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil)
	}()
	<-stalled
	flushSignals()
	expectEqual(t, "the handler has returned", handled.Load(), true)
}
