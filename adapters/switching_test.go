package adapters_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
)

// These two functions show a job before and after its move to Simba; see docs/switching.md.

func reportWithRobfig(report func(context.Context) error) (*cron.Cron, error) {
	c := cron.New(cron.WithSeconds())
	_, err := c.AddFunc("0 30 3 * * *", func() {
		if err := report(context.Background()); err != nil {
			slog.Error("the report has failed", "err", err)
		}
	})
	c.Start()
	return c, err
}

func reportWithSimba(client *simba.Client, report func(context.Context) error) error {
	zone, err := simba.LocalZone() // as in robfig/cron; a name such as "Europe/Berlin" is safer
	if err != nil {
		return err
	}
	_, err = client.Schedule("report", simba.CronWithSeconds("0 30 3 * * *", zone),
		func(ctx context.Context, _ *simba.Term) error { return report(ctx) },
		simba.Reliable())
	return err
}

func TestTwoReplicasReportOnceAfterTheSwitch(t *testing.T) {
	if _, err := simba.LocalZone(); err != nil {
		t.Skip(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var before, after atomic.Int32
		counting := func(runs *atomic.Int32) func(context.Context) error {
			return func(context.Context) error {
				if now := time.Now().Format(time.TimeOnly); now != "03:30:00" {
					t.Errorf("a run begins at %s", now)
				}
				runs.Add(1)
				return nil
			}
		}
		clock := testclock.New(t)
		store := memory.New(memory.WithClock(clock))
		for range 2 {
			c, err := reportWithRobfig(counting(&before))
			if err != nil {
				t.Fatal(err)
			}
			defer c.Stop()
			client, err := simba.Open(t.Context(), store, simba.WithClock(clock), simba.WithLease(time.Hour))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close(t.Context())
			if err := reportWithSimba(client, counting(&after)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(48*time.Hour + time.Second)
		if before.Load() != 4 || after.Load() != 2 {
			t.Errorf("two days have had %d runs before and %d after, want 4 and 2", before.Load(), after.Load())
		}
	})
}
