package neterr

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"syscall"
	"testing"

	"github.com/simba-go/simba/backend"
)

type status int

func (s status) Error() string       { return fmt.Sprint("status ", int(s)) }
func (s status) HTTPStatusCode() int { return int(s) }

func TestIsUnreachable(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	for want, errs := range map[bool][]error{
		true: {
			refused, &net.DNSError{Err: "no such host"}, io.EOF, io.ErrUnexpectedEOF, status(500), status(502), status(504),
			Unreachable(errors.New("starting")), errors.Join(errors.New("no master"), refused),
			errors.New("http: server closed idle connection"),
			errors.New(`http2: server sent GOAWAY and closed the connection; LastStreamID=3, ErrCode=NO_ERROR, debug=""`),
		},
		false: {
			errors.New("out of memory"), &fs.PathError{Err: syscall.ENOSPC}, status(501), status(507),
			errors.Join(backend.ErrPermission, refused), errors.Join(backend.ErrClosed, io.EOF),
		},
	} {
		for _, err := range errs {
			if got := IsUnreachable(fmt.Errorf("store: %w", err)); got != want {
				t.Errorf("%v: got %t, want %t", err, got, want)
			}
		}
	}
}
