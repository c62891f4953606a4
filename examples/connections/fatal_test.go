package connections

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

func TestFatalFeedIsSlowedAndNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		list := func(context.Context) ([]string, error) { return feedNames(1, 24), nil }
		var victim atomic.Pointer[simbatest.Process]
		start := func() {
			p := cluster.Start(time.Now().Format(time.TimeOnly), simba.WithLogger(slog.Default()))
			_, err := shareFeeds(p.Client, list, func(ctx context.Context, feed string, _ *simba.Term) error {
				if feed == "feed-007" {
					victim.Store(p)
				}
				<-ctx.Done()
				return ctx.Err()
			})
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		for range 3 {
			start()
		}
		crashes := 0
		for began := time.Now(); time.Since(began) < 30*time.Minute; time.Sleep(time.Second) {
			if p := victim.Swap(nil); p != nil {
				p.Crash()
				crashes++
				time.Sleep(9 * time.Second)
				start()
			}
		}
		if crashes < 3 || crashes > 15 {
			t.Errorf("got %d crashes in half an hour, want 3 to 15", crashes)
		}
		found, err := jobs.Lookup(t.Context(), cluster.Start("operator").Client, "feed.feed-007")
		if err != nil || len(found) == 0 || !strings.Contains(found[0].Error, "kills its process") {
			t.Errorf("got %+v and the error %v", found, err)
		}
	})
}
