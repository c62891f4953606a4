package redis

import (
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestRestartsCountAsUnreachable(t *testing.T) {
	type server = redactedError
	drivertest.ErrorTable{
		Restarts: []error{
			server("LOADING Redis is loading the dataset in memory"),
			&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED},
			io.EOF,

			// The master changes.
			server("CLUSTERDOWN The cluster is down"),
			server("MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."),
			server("READONLY You can't write against a read only replica."),
			server("ERR Error running script: @user_script:1: -READONLY You can't write against a read only replica."),
			server("UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)"),
			errReplaced,
			errServerChanged,

			// A cluster moves the namespace to a different node.
			server("TRYAGAIN Multiple keys request during rehashing of slot"),
			server("ASK 3999 127.0.0.1:6381"),
			server("MOVED 3999 127.0.0.1:6381"),

			// A replica restarts, and the master needs it for each write.
			server("NOREPLICAS Not enough good replicas to write."),
			server("ERR Error running script: @user_script:1: -NOREPLICAS Not enough good replicas to write."),
			fmt.Errorf("%w: 0 of 1", ErrReplicas),
		},
		Refusals: []error{
			server("WRONGPASS invalid username-password pair or user is disabled."),
			server("NOAUTH Authentication required."),
			server("NOPERM No permissions to access a key"),
			server("OOM command not allowed when used memory > 'maxmemory'."),
			server("MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk."),
			server("WRONGTYPE Operation against a key holding the wrong kind of value"),
			fmt.Errorf("%w: %w", ErrCluster, server("MOVED 3999 127.0.0.1:6381")),
			server(versionCode + "upgrade this program"),
		},
	}.Check(t, (&Store{addr: "a:1"}).wrapErr)
}
