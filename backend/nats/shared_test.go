package nats_test

import (
	"context"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/nats"
)

func TestShared(t *testing.T) {
	t.Parallel()
	drivertest.RunShared(t, func(t *testing.T) drivertest.Subject {
		address := startServer(t, t.TempDir(), -1).Addr().String()
		url := newBucket(address)
		openStore(t, url)
		return drivertest.Subject{
			Addr: address,
			Open: func(ctx context.Context, addr string) (drivertest.Store, error) {
				return nats.Open(ctx, strings.Replace(url, address, addr, 1))
			},
			Lose: func(ctx context.Context) (drivertest.Store, error) {
				return nats.Open(ctx, newBucket(address)+"&max_lease="+drivertest.MaxLease.String())
			},
		}
	})
}
