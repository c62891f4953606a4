//go:build unix

package nats_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

// The process of the server is stopped for longer and shorter than a lease, and goes on.
func TestServerIsSuspended(t *testing.T) {
	t.Parallel()
	p := startProcess(t)
	random := testseed.New(t.Name())
	drivertest.Contend(t, func(int) backend.Driver { return openStore(t, p.url) }, func() {
		for range 4 {
			time.Sleep(random.Duration(time.Second))
			for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGCONT} {
				p.Signal(signal)
				time.Sleep(random.Duration(2 * time.Second))
			}
		}
	})
}
