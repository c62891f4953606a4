package s3_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

// The tests with contending processes do not run in parallel: the server is in this process, and they keep all processors busy.

// The server is stopped in the middle of requests, and starts again with its objects. It has no conditional deletes.
func TestServerRestarts(t *testing.T) {
	server := newServer("DELETE If-Match")
	address, stop := server.start(t, "127.0.0.1:0")
	url := newPrefix(address)
	random := testseed.New(t.Name())
	drivertest.Contend(t, func(int) backend.Driver { return openStore(t, url) }, func() {
		for range 4 {
			time.Sleep(random.Duration(time.Second))
			stop()
			time.Sleep(random.Duration(time.Second))
			_, stop = server.start(t, address)
		}
	})
}
