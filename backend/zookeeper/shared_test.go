package zookeeper

import (
	"context"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestShared(t *testing.T) {
	t.Parallel()
	drivertest.RunShared(t, func(t *testing.T) drivertest.Subject {
		server, options := sharedServer.For(t), Options{Namespace: newNamespace()}
		openStore(t, []string{server.Addr}, options)
		return drivertest.Subject{
			Addr: server.Addr, ErrClosed: ErrClosed,
			Open: func(ctx context.Context, addr string) (drivertest.Store, error) {
				return New(ctx, []string{addr}, options)
			},
			Lose: func(ctx context.Context) (drivertest.Store, error) {
				return Open(ctx, "zookeeper://"+server.Addr+newNamespace()+"?max_lease="+drivertest.MaxLease.String())
			},
		}
	})
}
