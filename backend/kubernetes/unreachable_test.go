package kubernetes

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestRestartsCountAsUnreachable(t *testing.T) {
	plain := func(code int, body string) error {
		response := &http.Response{StatusCode: code, Body: io.NopCloser(strings.NewReader(body))}
		return new(api).failure(response, "update", "lease")
	}
	server := func(code int, message string) error { return plain(code, fmt.Sprintf(`{"message": %q}`, message)) }
	drivertest.ErrorTable{
		Restarts: []error{
			plain(429, "The apiserver is shutting down, please try again later.\n"),
			plain(429, "The apiserver hasn't been fully initialized, please try again later\n"),
			server(503, "apiserver is shutting down"),
			server(504, "Timeout: request did not complete within the allotted timeout"),
			plain(502, "Bad Gateway"), // of a load balancer
			&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED},
			io.EOF,

			// The API server passes on the errors of its etcd.
			server(500, "etcdserver: leader changed"),
			server(500, "etcdserver: no leader"),
			server(500, "etcdserver: request timed out, possibly due to previous leader failure"),
			server(500, "rpc error: code = Unavailable desc = error reading from server: EOF"),
			server(500, "rpc error: code = Unknown desc = raft proposal dropped"),
		},
		Refusals: []error{
			server(401, "Unauthorized"),
			server(403, `User "app" cannot update resource "leases"`),
			server(403, "exceeded quota: leases"),
			server(404, `namespaces "shop" not found`),
			plain(429, "Too many requests, please try again later.\n"),
			server(500, "etcdserver: mvcc: database space exceeded"),
			server(500, "Internal error occurred: failed calling webhook"),
			errors.New("an unknown error"),
		},
	}.Check(t, func(err error) error { return err })
}
