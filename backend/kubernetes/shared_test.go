package kubernetes_test

import (
	"context"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/kubernetes"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestShared(t *testing.T) {
	testtier.Race(t)
	drivertest.RunShared(t, func(t *testing.T) drivertest.Subject {
		server := startServer(t)
		options := server.newNamespace(t)
		openStore(t, options)
		scheme, address, _ := strings.Cut(options.Server, "://")
		return drivertest.Subject{
			Addr: address,
			Open: func(_ context.Context, addr string) (drivertest.Store, error) {
				options := options
				options.Server = scheme + "://" + addr
				return kubernetes.New(options)
			},
			Lose: func(_ context.Context) (drivertest.Store, error) {
				empty := server.newNamespace(t)
				empty.MaxLease = drivertest.MaxLease
				return kubernetes.New(empty)
			},
		}
	})
}
