package proxy

import (
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// sleep waits for d. Go's timers wake an idle process only at whole milliseconds, so a short wait
// reads a timer of the kernel instead. A nanosleep would keep one of Go's processors, and so make
// the connections take turns.
func sleep(d time.Duration) {
	if d <= 0 || d >= 5*time.Millisecond {
		time.Sleep(d)
		return
	}
	t := timers.Get().(*timer)
	defer timers.Put(t)
	must(unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(d.Nanoseconds())}, nil))
	_, err := t.file.Read(t.expirations[:])
	must(err)
}

// timer is a timer of the kernel, for which Go's poller can wait.
type timer struct {
	fd          int
	file        *os.File // closes fd when the pool drops it
	expirations [8]byte
}

var timers = sync.Pool{New: func() any {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	must(err)
	return &timer{fd: fd, file: os.NewFile(uintptr(fd), "timer")}
}}

// must panics, because a measurement without its delay would be wrong.
func must(err error) {
	if err != nil {
		panic("proxy: the timer for a delay has failed: " + err.Error())
	}
}
