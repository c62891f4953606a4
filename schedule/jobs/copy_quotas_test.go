package jobs_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestCopyKeepsQuotasBetweenAllKindsOfStore(t *testing.T) {
	const keys = 300
	newStore := func(counts bool) simba.Store {
		store := memory.New(memory.WithClock(actor.NewGoClock()))
		if counts {
			return store
		}
		return teststore.Intercept(store, teststore.Before(func(context.Context, *teststore.Call) error { return nil }))
	}
	options := []simba.Option{simba.WithLogger(slog.New(slog.DiscardHandler))}
	// use counts n calls of each key, and checks the remaining ones.
	use := func(t *testing.T, store simba.Store, n, want int) {
		c, err := simba.Open(t.Context(), store, append(options, simba.WithClock(actor.NewGoClock()))...)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close(context.Background())
		for key := range keys {
			if quota, err := c.Limiter("mail", 24, 24*time.Hour, 24).AllowN(t.Context(), fmt.Sprint(key), n); err != nil || quota.Remaining != want {
				t.Fatalf("key %d has %+v, %v; want %d calls", key, quota, err, want)
			}
		}
	}
	for i := range 4 {
		t.Run(fmt.Sprintf("source counts=%v,target counts=%v", i&1 == 0, i&2 == 0), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				from, to := newStore(i&1 == 0), newStore(i&2 == 0)
				use(t, from, 20, 4)
				time.Sleep(150 * time.Minute)
				for _, missing := range []int{keys, 0} {
					got, err := jobs.Copy(t.Context(), from, to, jobs.CopyOptions{Client: append(options, simba.WithClock(actor.NewGoClock()))})
					if want := (jobs.CopyResult{Records: keys, KeptKeys: keys, Missing: missing, Written: missing}); err != nil || got != want {
						t.Fatalf("got %+v, %v; want %+v", got, err, want)
					}
				}
				use(t, to, 1, 5)
			})
		})
	}
}
