package child

import (
	"encoding/binary"
	"os"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A groupCount counts the commands of one process that may still have a process. It is an eventfd that
// all guards share, or -1. A command counts from before its start until its end is proven: by this
// process or, after its death, by the guard. Without such a proof, the count never returns to zero.
type groupCount int

// sharedCount returns the count of this process.
var sharedCount = sync.OnceValue(func() groupCount {
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK|unix.EFD_SEMAPHORE)
	if err != nil {
		return -1
	}
	return groupCount(fd)
})

// Neither call blocks, and they fail only without a descriptor, when no guard receives the count.
func (c groupCount) add()    { _, _ = unix.Write(int(c), binary.NativeEndian.AppendUint64(nil, 1)) }
func (c groupCount) remove() { _, _ = unix.Read(int(c), make([]byte, 8)) }

func (c groupCount) isZero() bool {
	for {
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(c), Events: unix.POLLIN}}, 0)
		if err != unix.EINTR {
			return c >= 0 && err == nil && ready == 0
		}
	}
}

// claimWill reports whether this guard has a will, and is the last one of a process that has died.
// Call it once, when the control socket has closed and the guard has no child left.
func (l launch) claimWill() bool {
	if !isSubreaper() || !becomesOrphan(l.Parent) {
		return false
	}
	l.count.remove()
	return len(l.Will) > 0 && l.count.isZero()
}

// isSubreaper reports whether having no child proves that no descendant is left.
func isSubreaper() bool {
	var set int32
	_, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_GET_CHILD_SUBREAPER, uintptr(unsafe.Pointer(&set)), 0)
	return errno == 0 && set != 0
}

// becomesOrphan waits until the kernel has given this process a new parent, which it does when the last
// thread of the old one has ended. That is a moment after it has closed the sockets.
func becomesOrphan(parent int) bool {
	for end := time.Now().Add(killTimeout); os.Getppid() == parent; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
