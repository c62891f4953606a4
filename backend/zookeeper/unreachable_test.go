package zookeeper

import (
	"net"
	"syscall"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

// A server that stops or elects a leader sends no error: it closes its connections.
func TestRestartsCountAsUnreachable(t *testing.T) {
	drivertest.ErrorTable{
		Restarts: []error{
			zk.ErrConnectionClosed,
			zk.ErrNoServer,
			zk.ErrClosing,
			zk.ErrSessionMoved,
			&net.OpError{Op: "write", Err: syscall.EPIPE},
			errLost,
		},
		Refusals: []error{zk.ErrNoAuth, zk.ErrAuthFailed, zk.ErrInvalidACL, zk.ErrBadArguments, zk.ErrUnknown},
	}.Check(t, new(Store).wrapErr)
}
