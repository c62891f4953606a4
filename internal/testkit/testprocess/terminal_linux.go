package testprocess

import (
	"errors"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"
	"unsafe"
)

// Terminal is the user's end of a pseudo-terminal.
type Terminal struct {
	t   testing.TB
	pty *os.File
}

// OpenTerminal returns a new terminal, which ends with the test, and the file that a program uses
// for it. The caller closes that file.
func OpenTerminal(t testing.TB) (*Terminal, *os.File) {
	t.Helper()
	pty, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { pty.Close() })
	terminal := &Terminal{t: t, pty: pty}
	var locked, number int32
	terminal.ioctl(syscall.TIOCSPTLCK, unsafe.Pointer(&locked))
	terminal.ioctl(syscall.TIOCGPTN, unsafe.Pointer(&number))
	tty, err := os.OpenFile("/dev/pts/"+strconv.Itoa(int(number)), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	return terminal, tty
}

// Read returns what the terminal shows. The error is EIO if all programs have closed the terminal,
// and no output is left.
func (c *Terminal) Read(p []byte) (int, error) {
	n, err := c.pty.Read(p)
	if errors.Is(err, syscall.EIO) {
		// Linux first delivers queued output, and then checks for a closed terminal. If a program
		// writes and closes in between, only the next call gets that output.
		return c.pty.Read(p)
	}
	return n, err
}

// SetReadDeadline limits the wait of Read.
func (c *Terminal) SetReadDeadline(deadline time.Time) error {
	return c.pty.SetReadDeadline(deadline)
}

// Type sends keys to the terminal.
func (c *Terminal) Type(keys string) {
	c.t.Helper()
	if _, err := c.pty.WriteString(keys); err != nil {
		c.t.Fatal(err)
	}
}

// Modes returns the current settings of the terminal.
func (c *Terminal) Modes() (modes syscall.Termios) {
	c.t.Helper()
	c.ioctl(syscall.TCGETS, unsafe.Pointer(&modes))
	return modes
}

// ioctl makes a request without File.Fd, which could switch off the deadlines.
func (c *Terminal) ioctl(request uintptr, arg unsafe.Pointer) {
	c.t.Helper()
	raw, err := c.pty.SyscallConn()
	if err != nil {
		c.t.Fatal(err)
	}
	var errno syscall.Errno
	err = raw.Control(func(fd uintptr) {
		_, _, errno = syscall.Syscall(syscall.SYS_IOCTL, fd, request, uintptr(arg))
	})
	if err != nil || errno != 0 {
		c.t.Fatalf("ioctl %#x: %v, %v", request, err, errno)
	}
}
