package api_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/startup/setting"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestLossyStoreRefusesKeysAndCheckpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, clock := t.Context(), testclock.New(t)
		store := &teststore.Lossy{Store: memory.New(memory.WithClock(clock))}
		client, err := simba.Open(ctx, store, simba.WithClock(clock))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close(context.Background())
		lock, err := client.Lock(ctx, "cursor")
		if err != nil {
			t.Fatal(err)
		}
		defer lock.Release(ctx)
		operator, runs := jobs.New(store, simba.WithClock(clock)), 0
		calls := map[string]func() error{
			"Once": func() error {
				_, err := client.Once(ctx, "billing", "january", func(context.Context, *simba.Term) error { runs++; return nil })
				return err
			},
			"LoadCheckpoint":     func() error { _, err := lock.LoadCheckpoint(ctx); return err },
			"SaveCheckpoint":     func() error { return lock.SaveCheckpoint(ctx, []byte("7")) },
			"an operator's save": func() error { return operator.SaveCheckpoint(ctx, "other", []byte("8")) },
		}
		wantRefusals := func() {
			t.Helper()
			for name, call := range calls {
				if err := call(); !errors.Is(err, simba.ErrNotDurable) || errors.Is(err, simba.ErrUnknownOutcome) {
					t.Errorf("%s: got %v", name, err)
				}
			}
		}
		wantRefusals()
		if err := lock.SaveCheckpoint(setting.AllowLoss(ctx), []byte("6")); err != nil {
			t.Errorf("a checkpoint that may be lost: %v", err)
		}
		if runs > 0 {
			t.Error("the key has run")
		}

		store.IsMended.Store(true)
		time.Sleep(simba.DefaultLease)
		for name, call := range calls {
			if err := call(); err != nil {
				t.Errorf("%s after the server was mended: %v", name, err)
			}
		}

		store.IsMended.Store(false)
		var ticks atomic.Int32
		_, err = client.Schedule("report", simba.Cron("* * * * *", "UTC"), func(context.Context, *simba.Term) error { ticks.Add(1); return nil })
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Minute)
		wantRefusals()
		if ticks.Load() != 3 {
			t.Errorf("a schedule has run %d times in three minutes", ticks.Load())
		}
		if value, err := operator.LoadCheckpoint(ctx, "cursor"); string(value) != "7" {
			t.Errorf("an operator has read %q, %v", value, err)
		}
	})
}
