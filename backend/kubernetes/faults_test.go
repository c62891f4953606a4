package kubernetes_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// The tests with contending processes do not run in parallel: the server is in this process, and they keep all processors busy.

// The server is stopped in the middle of requests, and starts again with its objects.
func TestServerRestarts(t *testing.T) {
	testtier.Long(t)
	server, stop, start := startOwnServer(t)
	options := server.newNamespace(t)
	random := testseed.New(t.Name())
	drivertest.Contend(t, func(int) backend.Driver { return openStore(t, options) }, func() {
		for range 4 {
			time.Sleep(random.Duration(time.Second))
			stop()
			time.Sleep(random.Duration(time.Second))
			start()
		}
	})
}

// Two processes acquire and release many leases at a time.
func TestStress(t *testing.T) {
	testtier.Long(t)
	options := startServer(t).newNamespace(t)
	drivertest.StressBatches(t, openStore(t, options), openStore(t, options))
}

// The server refuses some requests, and says when to send them again.
func TestThrottling(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	server := newAPIServer()
	var requests atomic.Int64
	server.refuse = func(w http.ResponseWriter, _ *http.Request) bool {
		if requests.Add(1)%4 != 1 {
			return false
		}
		w.Header().Set("Retry-After", "1")
		writeStatus(w, 429, "TooManyRequests", "", "too many requests, please try again later")
		return true
	}
	address, _ := server.start(t, "127.0.0.1:0")
	client := drivertest.NewClient(t, openStore(t, smallServer(address).newNamespace(t)))
	session := client.OpenSession(15 * time.Second)
	client.MustRelease(session, "job", client.MustAcquire(session, "job"))
}
