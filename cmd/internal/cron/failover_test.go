package cron

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testclock"
)

// The status page and the metrics take their schedules from the client's snapshot.
func TestSnapshotHasTheLinesOfTheActiveProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := testclock.New(t)
		client, err := simba.Open(t.Context(), memory.New(memory.WithClock(clock)), simba.WithClock(clock))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close(t.Context())
		file := &File{Name: "shop", Failover: true, Zone: func() (string, error) { return "UTC", nil }}
		m := failoverMode{Service: &Service{Client: client, Log: slog.New(slog.DiscardHandler), Abort: context.Background()}}
		if err := m.start(t.Context(), file.Load([]byte("# simba: name=report\n0 5 * * * true\n"))); err != nil {
			t.Fatal(err)
		}
		defer m.stop()
		time.Sleep(time.Second)
		if all := client.Snapshot().Schedules; len(all) != 1 || all[0].Name != "shop.report" || all[0].Due.Hour() != 5 {
			t.Errorf("got %+v, want shop.report at 5:00", all)
		}
	})
}
