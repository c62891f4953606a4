//go:build unix

package kubernetes_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

// The process of a real API server is suspended, so that requests and watches hang, and are answered late.
func TestSuspendedServer(t *testing.T) {
	if !*kubeAPIServer {
		t.Skip("needs a real API server: make matrix")
	}
	s, _, _ := startOwnServer(t)
	server := s.(realServer)
	options := server.newNamespace(t)
	random := testseed.New(t.Name())
	drivertest.Contend(t, func(int) backend.Driver { return openStore(t, options) }, func() {
		for range 4 {
			time.Sleep(random.Duration(time.Second))
			if err := server.Pause(); err != nil {
				t.Error(err)
			}
			time.Sleep(random.Duration(2 * drivertest.ContendLease))
			if err := server.Resume(); err != nil {
				t.Error(err)
			}
		}
	})
}
