package status_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/status"
)

func TestPausedJobIsNotDue(t *testing.T) {
	for pause, want := range map[time.Duration]string{
		0:                "none during the pause",
		2 * time.Hour:    "none during the pause",
		10 * time.Minute: "due in 58 min",
	} {
		synctest.Test(t, func(t *testing.T) {
			clock := testclock.New(t)
			store := memory.New(memory.WithClock(clock))
			p := simbatest.NewCluster(t, store).Start("web-1")
			p.Schedule("report", simba.Rate(time.Hour), func(context.Context, *simba.Term) error { return nil }, simba.Durable())
			time.Sleep(time.Second)
			if _, err := jobs.New(store, simba.WithClock(clock)).Pause(t.Context(), "report", jobs.PauseOptions{For: pause}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			page := status.Page(p.Client)
			expect(t, get(page, "/").Body.String(), "paused", want)
			if json := get(page, "/?format=json").Body.String(); !strings.Contains(json, `"next": "`) {
				t.Errorf("the JSON lacks the next tick: %s", json)
			}
		})
	}
}

func TestPageShowsThePauseOfASet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := testclock.New(t)
		store := memory.New(memory.WithClock(clock))
		p := simbatest.NewCluster(t, store).Start("web-1")
		set, _ := p.ScheduleSet("shop")
		set.Update([]simba.ScheduleEntry{{Name: "report", When: simba.Cron("0 3 * * *", "UTC"), Func: untilDone}})
		time.Sleep(time.Minute)
		if _, err := jobs.New(store, simba.WithClock(clock)).PauseSet(t.Context(), "shop", jobs.PauseOptions{}); err != nil {
			t.Fatal(err)
		}
		expect(t, get(status.Page(p.Client), "/").Body.String(), "shop : the set is paused", "holds new jobs")
	})
}

func TestRunThatHoldsUpTicksIsNotGreen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := simbatest.New(t).Start("web-1")
		p.Schedule("report", simba.Rate(time.Minute), untilDone, simba.Durable())
		page := status.Page(p.Client)
		time.Sleep(30 * time.Second)
		expect(t, get(page, "/").Body.String(), "No job needs attention 1 in all")

		time.Sleep(3 * time.Minute)
		got := get(page, "/").Body.String()
		expect(t, got, "No job needs attention, but runs are late 1 in all; ticks held up by a run: 3")
		_, jobs, _ := strings.Cut(got, `<h2 id="verdict">`)
		if jobs, _, _ = strings.Cut(jobs, "</table>"); strings.Count(jobs, `class="icon warning"`) != 2 {
			t.Errorf("want a warning for the summary and for the job: %s", jobs)
		}
	})
}

func TestOwnLeasesAreNoLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := simbatest.New(t).Start("web-1")
		access.Of(p.Client).MarkAsTool()
		own := cronnote.PresenceName("shop", 1)
		for _, name := range []string{own, "refund"} {
			if _, err := p.Lock(t.Context(), name); err != nil {
				t.Fatal(err)
			}
		}
		page := status.Page(p.Client)
		_, locks, _ := strings.Cut(get(page, "/").Body.String(), "<dt>Locks")
		if locks, _, _ = strings.Cut(text(locks), "Recent events"); !strings.HasPrefix(locks, "1 ") || strings.Contains(locks, own) || strings.Contains(locks, "not listed") {
			t.Errorf("want only the user's lock: %s", locks)
		}
		if json := get(page, "/?format=json").Body.String(); !strings.Contains(json, `"locks": 2`) || !strings.Contains(json, own) {
			t.Errorf("the JSON lacks a lease: %s", json)
		}
	})
}
