package resource

import (
	"net"
	"os"
	"syscall"
)

// BrokenConnection returns the error of a read from a socket that its peer has reset. It also
// matches cause, and eof, which the client's library returns if the peer closes the socket instead.
// A real failure is only one of the two, but one injected fault must reach a retry after either.
func BrokenConnection(cause, eof error) error {
	return &net.OpError{Op: "read", Net: "tcp", Err: os.NewSyscallError("read", reset{cause, eof})}
}

type reset struct{ cause, eof error }

func (r reset) Error() string   { return syscall.ECONNRESET.Error() + " (" + r.cause.Error() + ")" }
func (r reset) Unwrap() []error { return []error{syscall.ECONNRESET, r.eof, r.cause} }
