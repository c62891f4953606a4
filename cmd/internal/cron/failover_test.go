package cron

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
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

func TestCheckMentionsMailAndLocale(t *testing.T) {
	for _, c := range []struct{ text, keep, want string }{
		{"@daily a\nMAILTO=\nLANG=C\n@daily b\n", "", "MAILTO LANG"},
		{"MAILTO=\"\"\n@daily a\n", "", "LANG"},
		{"@daily a\n", "LANG", "MAILTO"},
		{"MAILTO=\nLC_ALL=C\n@daily a\n", "", ""},
	} {
		file := newFile(t)
		file.Failover = true
		file.KeepEnv = strings.Fields(c.keep)
		table := file.Check([]byte(c.text))
		var text, json strings.Builder
		err := errors.Join(table.Err(), table.Print(&text, time.Now()), table.PrintJSON(&json, time.Now()))
		if err != nil || len(table.Warnings) > 0 {
			t.Errorf("%q: got %v and the warnings %v", c.text, err, table.Warnings)
		}
		for _, out := range []string{text.String(), json.String()} {
			for _, name := range []string{"MAILTO", "LANG"} {
				if strings.Contains(out, name) != strings.Contains(c.want, name) {
					t.Errorf("%q: want notes about %q, got:\n%s", c.text, c.want, out)
				}
			}
		}
	}
}

func TestStandbyWarnsOfAnUnrelatedCrontab(t *testing.T) {
	const backup, mail = "0 5 * * * backup\n", "0 6 * * * mail\n"
	for name, c := range map[string]struct {
		standby       string
		after, within time.Duration // of the standby's start, and of its warning
		warns         bool
	}{
		"unrelated":                 {mail, time.Minute, time.Second, true},
		"unrelated, the same start": {mail, 0, time.Minute, true},
		"a line was added":          {backup + mail, time.Minute, time.Minute, false},
		"the same file":             {backup, time.Minute, time.Minute, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			clock := testclock.New(t)
			store := memory.New(memory.WithClock(clock))
			var warnings atomic.Int64
			start := func(text string) {
				client, err := simba.Open(t.Context(), store, simba.WithClock(clock), simba.WithLogger(slog.New(slog.DiscardHandler)))
				if err != nil {
					t.Fatal(err)
				}
				file := &File{Name: "cron", Failover: true, Zone: func() (string, error) { return "UTC", nil }}
				log := slog.New(slog.NewTextHandler(counter{"no job in common", &warnings}, nil))
				m := failoverMode{Service: &Service{Client: client, Log: log, Abort: context.Background()}}
				m.table.Store(file.Load([]byte(text)))
				if err := m.start(t.Context(), m.table.Load()); err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = errors.Join(m.stop(), client.Close(context.Background())) })
			}
			start(backup)
			time.Sleep(c.after)
			start(c.standby)
			time.Sleep(c.within)
			if got := warnings.Load(); got > 1 || (got == 1) != c.warns {
				t.Errorf("%s: got %d warnings", name, got)
			}
		})
	}
}

// counter counts the lines of a log that have a text.
type counter struct {
	text  string
	count *atomic.Int64
}

func (c counter) Write(line []byte) (int, error) {
	c.count.Add(int64(strings.Count(string(line), c.text)))
	return len(line), nil
}
