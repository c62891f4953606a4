//go:build linux || darwin

package child

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	keeperName = "pipe-keeper"
	keeperArg  = "__keep-pipes"
	// keeperTimeout is how long a keeper may take to make room for a further pipe.
	keeperTimeout = 2 * time.Second
	// sweepInterval is the number of pipes after which a keeper closes those without a writer.
	sweepInterval = 64
)

// A PipeKeeper saves the processes that outlive this one from SIGPIPE. It is one further process,
// which has a copy of each pipe for their output. When this process has ended, the keeper discards
// that output, and exits after the last writer. The zero value is ready, and safe for concurrent use.
type PipeKeeper struct {
	mu     sync.Mutex
	socket *os.File // nil without a keeper
}

// Keep passes the reading ends of pipes to the keeper, which it starts if there is none.
func (k *PipeKeeper) Keep(readers ...*os.File) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.socket != nil {
		// A keeper that is only slow must keep its socket, or it would take the output away.
		if err := k.send(readers); !errors.Is(err, syscall.EPIPE) && !errors.Is(err, syscall.ECONNRESET) {
			return err
		}
		k.socket.Close()
		k.socket = nil
	}
	if err := k.start(); err != nil {
		return err
	}
	return k.send(readers)
}

func (k *PipeKeeper) start() error {
	theirs, ours, err := controlSockets()
	if err != nil {
		return err
	}
	defer theirs.Close()
	cmd := &exec.Cmd{Path: ownExecutable(), Args: []string{keeperName, keeperArg}, Stdin: theirs, Dir: "/", Env: []string{}}
	Detach(cmd)
	if err := cmd.Start(); err != nil {
		ours.Close()
		return err
	}
	spared.Store(cmd.Process.Pid, nil)
	go cmd.Wait()
	k.socket = ours
	return nil
}

// send sends one byte with each file. It does not call Fd, which would end the files' deadlines.
func (k *PipeKeeper) send(files []*os.File) error {
	socket, err := k.socket.SyscallConn()
	if err != nil {
		return err
	}
	_ = k.socket.SetWriteDeadline(time.Now().Add(keeperTimeout)) // controlSockets supports that
	for _, f := range files {
		file, err := f.SyscallConn()
		if err != nil {
			return err
		}
		var sendErr, waitErr error
		err = file.Control(func(pipe uintptr) {
			waitErr = socket.Write(func(fd uintptr) bool {
				sendErr = syscall.Sendmsg(int(fd), []byte{0}, syscall.UnixRights(int(pipe)), nil, 0)
				return sendErr != syscall.EAGAIN
			})
		})
		if err := errors.Join(err, waitErr, sendErr); err != nil {
			return err
		}
	}
	return nil
}

// keepPipes is the keeper's process. It does not return.
func keepPipes() {
	renameSelf(keeperName)
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP) // the writers may need time to end
	var pipes []unix.PollFd
	for received := 1; ; received++ {
		fds, open := receivePipes()
		if !open {
			break
		}
		for _, fd := range fds {
			pipes = append(pipes, unix.PollFd{Fd: int32(fd), Events: unix.POLLIN})
		}
		if received%sweepInterval == 0 {
			pipes = closeUnused(pipes)
		}
	}
	var readers sync.WaitGroup
	for _, p := range pipes {
		readers.Go(func() { _, _ = io.Copy(io.Discard, os.NewFile(uintptr(p.Fd), "output")) })
	}
	readers.Wait()
	os.Exit(0)
}

// receivePipes reads one message from stdin, and reports whether that is still open.
func receivePipes() (fds []int, open bool) {
	rights := make([]byte, syscall.CmsgSpace(4))
	n, size, _, _, err := syscall.Recvmsg(syscall.Stdin, make([]byte, 1), rights, 0)
	if err != nil || n == 0 {
		return nil, err == syscall.EINTR
	}
	if messages, _ := syscall.ParseSocketControlMessage(rights[:size]); len(messages) == 1 {
		fds, _ = syscall.ParseUnixRights(&messages[0])
	}
	return fds, true
}

// closeUnused closes the pipes that have no writer any more, and returns the others.
func closeUnused(pipes []unix.PollFd) []unix.PollFd {
	if _, err := unix.Poll(pipes, 0); err != nil {
		return pipes
	}
	return slices.DeleteFunc(pipes, func(p unix.PollFd) bool {
		if p.Revents&unix.POLLHUP == 0 {
			return false
		}
		_ = syscall.Close(int(p.Fd))
		return true
	})
}
