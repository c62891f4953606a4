package simbatest_test

import (
	"context"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/testlog"
	"github.com/simba-go/simba/simbatest"
)

func TestOnlyAPauseIsLoggedAsAFreeze(t *testing.T) {
	decades := regexp.MustCompile(`\d{6}h`)
	for _, crashes := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var log testlog.Buffer
			handler := slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})
			p := simbatest.New(t).Start("a", simba.WithLogger(slog.New(handler)))
			_, err := p.Schedule("report", simba.Rate(time.Second), func(ctx context.Context, term *simba.Term) error {
				term.Watchdog(time.Hour)
				<-ctx.Done()
				return ctx.Err()
			})
			if err != nil {
				t.Fatal(err)
			}
			p.AwaitTerm("report")
			time.Sleep(2 * time.Second)
			if crashes {
				p.Crash()
			} else {
				p.Pause()
				time.Sleep(time.Minute)
				p.Resume()
			}
			synctest.Wait()
			if got := log.String(); strings.Contains(got, "did not run for") == crashes || decades.MatchString(got) {
				t.Errorf("after a crash (%v) or a pause, the log has:\n%s", crashes, got)
			}
		})
	}
}
