package s3_test

import (
	"context"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/s3"
)

func TestShared(t *testing.T) {
	drivertest.RunShared(t, func(t *testing.T) drivertest.Subject {
		address, _ := newServer().start(t, "127.0.0.1:0")
		url := newPrefix(address)
		openStore(t, url)
		return drivertest.Subject{
			Addr: address,
			Open: func(ctx context.Context, addr string) (drivertest.Store, error) {
				return s3.Open(ctx, strings.Replace(url, address, addr, 1))
			},
			Lose: func(ctx context.Context) (drivertest.Store, error) {
				return s3.Open(ctx, newPrefix(address)+"&max_lease="+drivertest.MaxLease.String())
			},
		}
	})
}
