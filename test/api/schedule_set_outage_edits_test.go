package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

// runsAfterEdits edits a daily job during an outage, and returns how often it runs afterwards. The
// first edit is at 00:00:30, and each gives the job one of minutes. If isNew, it also adds the job.
func runsAfterEdits(t *testing.T, isNew bool, minutes []int, pause func(edit int) time.Duration) int {
	var runs atomic.Int64
	synctest.Test(t, func(t *testing.T) {
		p := simbatest.New(t).Start("a", simba.WithLogger(slog.New(slog.DiscardHandler)))
		set, err := p.ScheduleSet("reports")
		if err != nil {
			t.Fatal(err)
		}
		list := func(name string, minute int) {
			entry := simba.ScheduleEntry{Name: name, When: simba.Cron(fmt.Sprint(minute, " 0 * * *"), "UTC")}
			entry.Func = func(context.Context, *simba.Term) error {
				runs.Add(1)
				return nil
			}
			if err := set.Update([]simba.ScheduleEntry{entry}); err != nil {
				t.Fatal(err)
			}
		}
		if isNew {
			list("other", 59)
		} else {
			list("acme", 2)
		}
		time.Sleep(5 * time.Second)
		p.Disconnect()
		time.Sleep(25 * time.Second)
		for i, minute := range minutes {
			list("acme", minute)
			time.Sleep(pause(i))
		}
		p.Reconnect()
		time.Sleep(time.Minute)
	})
	return int(runs.Load())
}

func TestTickIsDueIfTheListHasItWhenItPasses(t *testing.T) {
	for _, isNew := range []bool{false, true} {
		for story := range 3 * 3 * 3 {
			minutes := []int{1 + story%3, 1 + story/3%3, 1 + story/9}
			want := 0
			for i, minute := range minutes {
				if minute == i+1 { // that minute passes after edit i
					want = 1
				}
			}
			if got := runsAfterEdits(t, isNew, minutes, func(int) time.Duration { return time.Minute }); got != want {
				t.Errorf("minutes %v, new entry %v: got %d runs, want %d", minutes, isNew, got, want)
			}
		}
	}
}

func TestTickWithoutALeaderOutlasts64Edits(t *testing.T) {
	pause := func(edit int) time.Duration {
		if edit == 0 {
			return time.Minute // the tick passes
		}
		return 100 * time.Millisecond
	}
	for edits, want := range map[int]int{64: 1, 65: 0} {
		minutes := []int{1}
		for i := range edits {
			minutes = append(minutes, 50+i%2)
		}
		if got := runsAfterEdits(t, false, minutes, pause); got != want {
			t.Errorf("after %d further edits: got %d runs, want %d", edits, got, want)
		}
	}
}
