package mysql

import (
	"database/sql/driver"
	"errors"
	"net"
	"syscall"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestRestartsCountAsUnreachable(t *testing.T) {
	server := func(number uint16, message string) error { return &mysql.MySQLError{Number: number, Message: message} }
	drivertest.ErrorTable{
		Restarts: []error{
			server(1053, "Server shutdown in progress"),
			server(1927, "Connection was killed"),
			&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED},
			mysql.ErrInvalidConn,
			driver.ErrBadConn,

			// A cluster changes its primary, or has no quorum.
			server(1047, "WSREP has not yet prepared node for application use"),
			server(1290, "The MySQL server is running with the --super-read-only option so it cannot execute this statement"),
			server(1836, "Running in read-only mode"),
			server(3032, "The server is currently in offline mode"),
			server(3100, "Error on observer while running replication hook 'before_commit'."),
		},
		Refusals: []error{
			server(1045, "Access denied for user"),
			server(1370, "execute command denied to user"),
			server(1305, "PROCEDURE does not exist"),
			server(1114, "The table is full"),
			server(1205, "Lock wait timeout exceeded; try restarting transaction"),
			server(1644, lateMessage),
			errors.New("an unknown error"),
		},
	}.Check(t, (&Store{lifetime: t.Context()}).wrapErr)
}
