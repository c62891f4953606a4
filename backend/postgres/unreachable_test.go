package postgres

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestRestartsCountAsUnreachable(t *testing.T) {
	server := func(code, message string) error { return &pgconn.PgError{Code: code, Message: message} }
	drivertest.ErrorTable{
		Restarts: []error{
			server("57P01", "terminating connection due to administrator command"),
			server("57P01", "terminating connection due to unexpected postmaster exit"),
			server("57P02", "terminating connection because of crash of another server process"),
			server("57P03", "the database system is shutting down"),
			server("57P03", "the database system is starting up"),
			server("57P03", "the database system is not yet accepting connections"),
			server("08P01", "server login has been failing, try again later (server_login_retry)"), // PgBouncer
			&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED},
			io.ErrUnexpectedEOF,
			pgconn.ErrConnClosed,

			// During a switchover, all servers are standbys.
			server("25006", "cannot execute UPDATE in a read-only transaction"),
			pgconn.ErrReadOnlyConnection,
		},
		Refusals: []error{
			server("28P01", `password authentication failed for user "app"`),
			server("08P01", "SASL authentication failed"), // PgBouncer
			server("42501", "permission denied for table"),
			server("42P01", "relation does not exist"),
			server("3D000", `database "app" does not exist`),
			server("53100", "could not extend file"),
			server("55P03", "canceling statement due to lock timeout"),
			server("57014", "canceling statement due to statement timeout"),
			errors.New("an unknown error"),
		},
	}.Check(t, (&Store{lifetime: t.Context()}).wrapErr)
}
