package proxy

import (
	"syscall"
	"time"
)

// sleep waits for d. Go's timers wake an idle process only at whole milliseconds, so a short wait
// blocks the thread instead.
func sleep(d time.Duration) {
	if d <= 0 || d >= 5*time.Millisecond {
		time.Sleep(d)
		return
	}
	for left := syscall.NsecToTimespec(d.Nanoseconds()); syscall.Nanosleep(&left, &left) == syscall.EINTR; {
	}
}
