//go:build unix

package kubernetes_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// The process of a real API server is suspended, so that requests and watches hang, and are answered late.
func TestSuspendedServer(t *testing.T) {
	if !*kubeAPIServer {
		t.Skip("needs a real API server: make matrix")
	}
	s, _, _ := startOwnServer(t)
	server := s.(realServer)
	options := server.newNamespace(t)
	drivertest.Contend(t, func(int) backend.Driver { return openStore(t, options) }, func() {
		for range 4 {
			time.Sleep(rand.N(time.Second))
			if err := server.Pause(); err != nil {
				t.Error(err)
			}
			time.Sleep(rand.N(2 * drivertest.ContendLease))
			if err := server.Resume(); err != nil {
				t.Error(err)
			}
		}
	})
}
