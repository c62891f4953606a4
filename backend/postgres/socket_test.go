//go:build unix

package postgres

import (
	"errors"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testmachine"
)

// refuseLogins listens until the test ends, and answers each login with an error that has this code.
func refuseLogins(t *testing.T, network, address, code string) net.Addr {
	listener, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			server := pgproto3.NewBackend(conn, conn)
			server.ReceiveStartupMessage()
			server.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: code, Message: "refused"})
			server.Flush()
			conn.Close()
		}
	}()
	return listener.Addr()
}

func TestErrorsOfTheUnixSocketNameLocalhost(t *testing.T) {
	const peerFailed, wrongPassword = "28000", "28P01"
	folder := testmachine.ShortDir(t)
	t.Setenv("PGHOST", folder) // instead of the machine's folder for sockets
	refuseLogins(t, "unix", filepath.Join(folder, ".s.PGSQL.1"), peerFailed)
	refuseLogins(t, "unix", filepath.Join(folder, ".s.PGSQL.2"), wrongPassword)
	port := refuseLogins(t, "tcp", "127.0.0.1:0", peerFailed).(*net.TCPAddr).Port
	for target, want := range map[string]struct{ advice, refused bool }{
		"port=1": {true, true},
		"port=2": {false, true},
		"port=3": {true, false}, // no socket, as with a server in a container

		"host=127.0.0.1 port=" + strconv.Itoa(port): {false, true},
	} {
		url := "user=shop dbname=shop sslmode=disable " + target
		_, opening := Open(t.Context(), url)
		_, migrating := MigrateURL(t.Context(), url, backend.MigrateOptions{})
		for _, err := range []error{opening, migrating} {
			if err == nil || strings.Contains(err.Error(), "host=localhost") != want.advice ||
				errors.Is(err, backend.ErrPermission) != want.refused {
				t.Errorf("%s: got %v, want %+v", target, err, want)
			}
		}
	}
}
