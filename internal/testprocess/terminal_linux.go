package testprocess

import (
	"errors"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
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
	var number int
	terminal.control(func(fd int) (err error) {
		if err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err == nil {
			number, err = unix.IoctlGetInt(fd, unix.TIOCGPTN)
		}
		return err
	})
	tty, err := os.OpenFile("/dev/pts/"+strconv.Itoa(number), os.O_RDWR|syscall.O_NOCTTY, 0)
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
func (c *Terminal) Modes() unix.Termios {
	c.t.Helper()
	var modes *unix.Termios
	c.control(func(fd int) (err error) {
		modes, err = unix.IoctlGetTermios(fd, unix.TCGETS)
		return err
	})
	return *modes
}

// control calls f with the descriptor. File.Fd could switch off the deadlines.
func (c *Terminal) control(f func(fd int) error) {
	c.t.Helper()
	raw, err := c.pty.SyscallConn()
	if err != nil {
		c.t.Fatal(err)
	}
	if closed := raw.Control(func(fd uintptr) { err = f(int(fd)) }); closed != nil {
		c.t.Fatal(closed)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}
