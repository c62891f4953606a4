package eventlog

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

func TestBursts(t *testing.T) {
	elected := func(name string) observe.Event { return observe.Elected{Name: name} }
	lost := func(name string) observe.Event { return observe.Revoked{Name: name, Reason: term.SessionExpired} }
	failed := func(name string) observe.Event { return observe.RunEnded{Name: name, Err: errors.New("bad")} }
	for _, c := range []struct {
		name    string
		level   slog.Level
		entries int
		event   func(string) observe.Event
		lines   int
		ending  string
	}{
		{"large set", slog.LevelInfo, 50, elected, 1, "name=a.b.0 token=0 set=a.b count=50"},
		{"debug", slog.LevelDebug, 50, elected, 50, "name=a.b.49 token=0"},
		{"small set", slog.LevelInfo, fewLines, elected, 50, "name=a.b.49 token=0"},
		{"failures", slog.LevelInfo, 50, failed, 50, "name=a.b.49 token=0 err=bad"},
		{"lost session", slog.LevelWarn, 0, lost, fewLines + 1, "reason=SESSION_EXPIRED count=40"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			hub := New(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: c.level})), nil)
			hub.Log(&AboutClient, SetListed{Set: "a.b", Entries: c.entries})
			for _, end := range []func(){func() { time.Sleep(burstTime) }, hub.Close} {
				log.Reset()
				for i := range 50 {
					hub.Emit(&observe.Record{Kind: observe.KindSchedule}, c.event(fmt.Sprint("a.b.", i)))
				}
				end()
				synctest.Wait()
				if text := log.String(); strings.Count(text, "\n") != c.lines || !strings.HasSuffix(text, c.ending+"\n") {
					t.Errorf("%s: want %d lines that end with %q, got:\n%s", c.name, c.lines, c.ending, text)
				}
			}
		})
	}
}
