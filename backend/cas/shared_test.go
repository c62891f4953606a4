package cas_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestShared(t *testing.T) {
	testtier.Race(t)
	drivertest.RunShared(t, func(t *testing.T) drivertest.Subject {
		var ahead atomic.Int64 // years
		kv := cas.NewMemory()
		return drivertest.Subject{
			Open: func(context.Context, string) (drivertest.Store, error) {
				store := open(t, kv)
				store.SetClocks(actor.SystemClock{}, func() uint64 { return uint64(time.Now().AddDate(int(ahead.Load()), 0, 0).UnixMicro()) })
				return store, nil
			},
			ClockAhead: func(_ string, use func() uint64) uint64 {
				ahead.Store(1)
				defer ahead.Store(0)
				return use()
			},
		}
	})
}
