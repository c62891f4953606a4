//go:build linux || darwin

package child

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"io"
	"os"
	"runtime"
	"syscall"
)

// The guard's stdin is a socket on which it receives one launch, and then deadlines of 8 bytes each.
// It writes reports to its stdout. It needs no other descriptor with a fixed number, so the command
// inherits the user's, as in 3>log.

// A launch tells the guard which command to start. It is not among the guard's arguments, where a
// search for the command's processes would find it.
type launch struct {
	Path       string
	Args, Env  []string
	Group      int    // the process group to join
	Foreground bool   // the group takes the terminal on stdin
	Parent     int    // the process that has started the guard
	Will       []byte // see OnDeath

	Dir  string
	User *syscall.Credential // nil for that of the guard

	ExpectInterrupt bool // see group.expectInterrupt

	count groupCount // sent as a descriptor after the streams, if there is one
}

// A report is a message from the guard.
type report struct {
	Kind  reportKind
	Value uint32
}

type reportKind uint32

const (
	guardReady     reportKind = iota + 1
	commandStarted            // with the process id
	commandFailed             // to start, with the errno
	commandStopped            // by a signal such as SIGTSTP
	commandExited             // with the wait status
	noChildLeft
	deadlinePassed
	groupInterrupted // by ^C or ^\; precedes commandExited
	guardSignalled   // with a signal that asks it to end
)

func (r report) send() { _ = binary.Write(os.Stdout, binary.NativeEndian, r) } // the reader may have died

func readReport(from io.Reader) (r report, err error) {
	err = binary.Read(from, binary.NativeEndian, &r)
	return r, err
}

// controlSockets returns the two ends of the guard's stdin. Ours supports deadlines.
func controlSockets() (guardEnd, ours *os.File, err error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	syscall.CloseOnExec(fds[0])
	syscall.CloseOnExec(fds[1])
	_ = syscall.SetNonblock(fds[1], true) // fails only for an invalid descriptor
	return os.NewFile(uintptr(fds[0]), "control"), os.NewFile(uintptr(fds[1]), "control"), nil
}

// send sends the launch with the command's standard streams. The first deadline is in the same
// write, so the guard has it even if this process is frozen right afterwards.
func (l launch) send(control *os.File, streams [3]*os.File, deadline int64) error {
	defer runtime.KeepAlive(streams)
	var body bytes.Buffer
	if err := gob.NewEncoder(&body).Encode(l); err != nil {
		return err
	}
	raw, err := control.SyscallConn()
	if err != nil {
		return err
	}
	size := binary.NativeEndian.AppendUint32(nil, uint32(body.Len()))
	fds := []int{int(streams[0].Fd()), int(streams[1].Fd()), int(streams[2].Fd())}
	if l.count >= 0 {
		fds = append(fds, int(l.count))
	}
	rights := syscall.UnixRights(fds...)
	closed := raw.Control(func(fd uintptr) { err = syscall.Sendmsg(int(fd), size, rights, nil, 0) })
	if err := errors.Join(closed, err); err != nil {
		return err
	}
	_, err = control.Write(binary.NativeEndian.AppendUint64(body.Bytes(), uint64(deadline)))
	return err
}

// receiveLaunch reads a launch and its streams from stdin.
func receiveLaunch() (l launch, streams []uintptr, err error) {
	size, rights := make([]byte, 4), make([]byte, syscall.CmsgSpace(4*4))
	_, n, _, _, err := syscall.Recvmsg(syscall.Stdin, size, rights, 0)
	if err != nil {
		return l, nil, err
	}
	messages, err := syscall.ParseSocketControlMessage(rights[:n])
	if err != nil || len(messages) != 1 {
		return l, nil, errors.Join(io.ErrUnexpectedEOF, err)
	}
	fds, err := syscall.ParseUnixRights(&messages[0])
	if err != nil {
		return l, nil, err
	}
	for _, fd := range fds {
		syscall.CloseOnExec(fd)
		streams = append(streams, uintptr(fd))
	}
	if l.count = -1; len(streams) == 4 {
		l.count, streams = groupCount(streams[3]), streams[:3]
	}
	err = gob.NewDecoder(io.LimitReader(os.Stdin, int64(binary.NativeEndian.Uint32(size)))).Decode(&l)
	return l, streams, err
}
