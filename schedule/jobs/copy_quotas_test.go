package jobs_test

import (
	"context"
	"errors"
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

const quotaKeys = 300

func newQuotaStore(counts bool) simba.Store {
	store := memory.New(memory.WithClock(actor.NewGoClock()))
	if counts {
		return store
	}
	return withoutCounts(store)
}

func withoutCounts(store simba.Store) simba.Store {
	return teststore.Intercept(store.(*memory.Store), teststore.Before(func(context.Context, *teststore.Call) error { return nil }))
}

func quotaOptions() []simba.Option {
	return []simba.Option{simba.WithLogger(slog.New(slog.DiscardHandler)), simba.WithClock(actor.NewGoClock())}
}

// useQuotas counts n calls of each key, in a limit of 24 in the time per. It checks the remaining ones.
func useQuotas(t *testing.T, store simba.Store, per time.Duration, n, want int) {
	t.Helper()
	c, err := simba.Open(t.Context(), store, quotaOptions()...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	for key := range quotaKeys {
		if quota, err := c.Limiter("mail", 24, per, 24).AllowN(t.Context(), fmt.Sprint(key), n); err != nil || quota.Remaining != want {
			t.Fatalf("key %d has %+v, %v; want %d calls", key, quota, err, want)
		}
	}
}

func TestCopyKeepsQuotasBetweenAllKindsOfStore(t *testing.T) {
	for i := range 4 {
		t.Run(fmt.Sprintf("source counts=%v,target counts=%v", i&1 == 0, i&2 == 0), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				from, to := newQuotaStore(i&1 == 0), newQuotaStore(i&2 == 0)
				useQuotas(t, from, 24*time.Hour, 20, 4)
				time.Sleep(150 * time.Minute)
				for _, missing := range []int{quotaKeys, 0} {
					got, err := jobs.Copy(t.Context(), from, to, jobs.CopyOptions{Client: quotaOptions()})
					if want := (jobs.CopyResult{Records: quotaKeys, KeptKeys: quotaKeys, Missing: missing, Written: missing}); err != nil || got != want {
						t.Fatalf("got %+v, %v; want %+v", got, err, want)
					}
				}
				useQuotas(t, to, 24*time.Hour, 1, 5)
			})
		})
	}
}

func TestCopyRefusesATargetWithOlderQuotas(t *testing.T) {
	for _, per := range []time.Duration{24 * time.Hour, time.Hour} { // more calls of the same limit, or a further limit
		synctest.Test(t, func(t *testing.T) {
			from, to := newQuotaStore(false), newQuotaStore(false)
			useQuotas(t, from, 24*time.Hour, 4, 20)
			if _, err := jobs.Copy(t.Context(), from, to, jobs.CopyOptions{Client: quotaOptions()}); err != nil {
				t.Fatal(err)
			}
			useQuotas(t, from, per, 16, map[time.Duration]int{24 * time.Hour: 4, time.Hour: 8}[per])
			if _, err := jobs.Copy(t.Context(), from, to, jobs.CopyOptions{Client: quotaOptions()}); !errors.Is(err, jobs.ErrCopyDiffers) {
				t.Errorf("after calls with the period %v: got %v, want ErrCopyDiffers", per, err)
			}
		})
	}
}

// The target's note gets both the source's note and its counts, and so differs from that note.
func TestCopyOfAMigratedSourceIsSafeToRepeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to := newQuotaStore(true), newQuotaStore(false)
		useQuotas(t, withoutCounts(from), 24*time.Hour, 4, 20)
		useQuotas(t, from, 24*time.Hour, 16, 4)
		for range 2 {
			if _, err := jobs.Copy(t.Context(), from, to, jobs.CopyOptions{Client: quotaOptions()}); err != nil {
				t.Fatal(err)
			}
		}
		useQuotas(t, to, 24*time.Hour, 0, 4)
	})
}
