package api_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/teststore"
)

// A failed TryLock may still arrive, and end a later wait in the queue. So that waiter retries (R26).
func TestManyFailedTriesDoNotFloodTheStoreAfterwards(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		const names = 2000
		var asked atomic.Int64
		back := time.Now().Add(6 * time.Second)
		store := teststore.Intercept(env.store, func(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
			if call.Method == "Acquire" && time.Now().Before(back) {
				return errUnavailable
			}
			asked.Add(int64(len(call.Names)))
			return do(ctx)
		})
		holder, waiter := env.startDirect(), must(env.open(t.Context(), store))
		defer waiter.Close(t.Context())
		for i := range names {
			name := fmt.Sprint("name-", i)
			defer must(holder.Lock(t.Context(), name)).Release(t.Context())
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if errorOnly(waiter.TryLock(ctx, name)) == nil || errorOnly(waiter.Lock(ctx, name)) == nil {
					t.Errorf("%s has two holders", name)
				}
			}()
		}
		time.Sleep(40 * time.Second)
		if got := asked.Load(); got < names || got > 4*names {
			t.Errorf("the store was asked for %d names, want one to four times %d", got, names)
		}
		time.Sleep(time.Minute)
	})
}
