//go:build unix

package output

import (
	"io"
	"os"
	"syscall"
)

// maxPending is the largest capacity of a pipe. A daemon that never stops writing cannot delay
// copyPending beyond it.
const maxPending = 1 << 20

// copyPending copies what is in a pipe, without waiting for more.
func copyPending(to io.Writer, pipe *os.File) {
	raw, err := pipe.SyscallConn()
	if err != nil {
		return
	}
	buffer := make([]byte, 32<<10)
	_ = raw.Control(func(fd uintptr) {
		for copied := 0; copied < maxPending; {
			n, _ := syscall.Read(int(fd), buffer) // os.Pipe has made it non-blocking
			if n <= 0 {
				return
			}
			_, _ = to.Write(buffer[:n])
			copied += n
		}
	})
}
