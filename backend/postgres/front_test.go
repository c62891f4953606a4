package postgres

import (
	"io"
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/simba-go/simba/internal/testkit/servers"
)

// A front imitates the login of a hosted pooler, and then relays to a real server.
type front struct {
	// admit may change the start-up parameters. It returns a refusal, or nil.
	admit func(parameters map[string]string) *pgproto3.ErrorResponse
	// status is sent to the client after the login.
	status *pgproto3.ParameterStatus
	logins atomic.Int32
	// cancels counts the cancel requests, which are not relayed, and open the current connections.
	cancels, open atomic.Int32
}

func fatal(code, message string) *pgproto3.ErrorResponse {
	return &pgproto3.ErrorResponse{Severity: "FATAL", Code: code, Message: message}
}

// start returns url with the address of the front in place of that of db.
func (f *front) start(t *testing.T, db *servers.Server, url string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() { listener.Close(); running.Wait() })
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { f.serve(client, db.Addr) })
		}
	})
	return strings.Replace(url, db.Addr, listener.Addr().String(), 1)
}

func (f *front) serve(client net.Conn, addr string) {
	f.open.Add(1)
	defer f.open.Add(-1)
	defer client.Close()
	toClient := pgproto3.NewBackend(client, client)
	message, _ := toClient.ReceiveStartupMessage()
	if _, ok := message.(*pgproto3.CancelRequest); ok {
		f.cancels.Add(1)
	}
	startup, ok := message.(*pgproto3.StartupMessage)
	if !ok {
		return
	}
	f.logins.Add(1)
	startup.Parameters = maps.Clone(startup.Parameters)
	if refusal := f.admit(startup.Parameters); refusal != nil {
		toClient.Send(refusal)
		toClient.Flush()
		return
	}
	db, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	toServer := pgproto3.NewFrontend(db, db)
	toServer.Send(startup)
	toServer.Flush()
	var relay sync.WaitGroup
	defer relay.Wait()
	relay.Go(func() { io.Copy(db, client); db.Close() })
	if f.status != nil {
		const authenticationOK = 9 // bytes
		io.CopyN(client, db, authenticationOK)
		toClient.Send(f.status)
		toClient.Flush()
	}
	io.Copy(client, db)
	client.Close()
}
