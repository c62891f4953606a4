package runner

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// awaitSignalHandlers returns when the Go runtime has each stop signal that was sent to this process
// before the call. It gives up after a second, in case a thread blocks signals forever.
func awaitSignalHandlers() {
	const (
		hup, interrupt = 1 << (syscall.SIGHUP - 1), 1 << (syscall.SIGINT - 1)
		quit, term     = 1 << (syscall.SIGQUIT - 1), 1 << (syscall.SIGTERM - 1)
	)
	deadline := time.Now().Add(time.Second)
	await := func(status, field string, signals uint64) {
		for signalSet(status, field)&signals != 0 && time.Now().Before(deadline) {
			time.Sleep(200 * time.Microsecond)
		}
	}
	// A signal is pending until a thread takes it. That thread blocks all signals during the handler.
	await("/proc/self/status", "ShdPnd", hup|interrupt|quit|term)
	threads, _ := filepath.Glob("/proc/self/task/*")
	for _, thread := range threads {
		await(thread+"/status", "SigBlk", term) // Go never blocks SIGTERM otherwise
	}
}

// signalSet returns a set of signals from a status file of /proc, with bit 0 for signal 1.
func signalSet(status, field string) uint64 {
	text, _ := os.ReadFile(status) // the thread may have ended
	_, rest, _ := strings.Cut(string(text), "\n"+field+":\t")
	digits, _, _ := strings.Cut(rest, "\n")
	set, _ := strconv.ParseUint(digits, 16, 64)
	return set
}
