package patterns

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

const day = 24 * time.Hour

// runFor runs a process with a schedule for the time d.
func runFor(t *testing.T, c *simbatest.Cluster, d time.Duration, when simba.When, fn simba.TaskFunc, opt simba.ScheduleOption) {
	t.Helper()
	p := c.Start(fmt.Sprint("p", time.Now().Unix()), simba.WithLease(day))
	if _, err := p.Schedule("job", when, fn, opt); err != nil {
		t.Fatal(err)
	}
	time.Sleep(d)
	if err := p.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func want(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestClassify(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		responses := []*http.Response{
			{StatusCode: 429, Header: http.Header{"Retry-After": {"600"}}}, {StatusCode: 500}, {StatusCode: 403}, {StatusCode: 200},
		}
		var runs []string
		runFor(t, simbatest.New(t), 90*time.Minute, simba.Rate(time.Hour), func(context.Context, *simba.Term) error {
			runs = append(runs, time.Now().UTC().Format("15:04"))
			return classify(responses[len(runs)-1])
		}, simba.Retry(9, time.Minute))
		want(t, runs, "00:00", "00:10", "00:12", "01:00")
	})
}

func TestEverySecondWeek(t *testing.T) {
	var runs []string
	summer := time.Date(1999, time.July, 8, 6, 0, 0, 0, time.UTC)
	fn := everySecondWeek(summer, func(ctx context.Context, _ *simba.Term) error {
		runs = append(runs, simba.TickOf(ctx).Time.Format("Jan 2"))
		return nil
	})
	weeks, err := simba.Cron("0 8 * * THU", "Europe/Berlin").NextTimes(time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC), 6)
	if err != nil {
		t.Fatal(err)
	}
	term := simbatest.NewTerm(t, "job")
	// An outage covers 20 January.
	for _, tick := range []simba.Tick{{Time: weeks[0]}, {Time: weeks[1]}, {Time: weeks[3], Skipped: 1}, {Time: weeks[4]}, {Time: weeks[5]}} {
		if err := fn(simbatest.WithTick(t.Context(), tick), term); err != nil {
			t.Fatal(err)
		}
	}
	want(t, runs, "Jan 6", "Jan 27", "Feb 3")
}

func TestForEachDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var days []string
		fn := forEachDay(time.UTC, func(_ context.Context, day time.Time) error {
			if time.Now().UTC().Day() == 1 {
				return errors.New("down")
			}
			days = append(days, day.Format("Jan 2"))
			return nil
		})
		cluster, nightly := simbatest.New(t), simba.Cron("0 3 * * *", "UTC")
		runFor(t, cluster, day, nightly, fn, simba.Durable())
		time.Sleep(2 * day)
		runFor(t, cluster, day, nightly, fn, simba.Durable())
		want(t, days, "Jan 1", "Jan 2", "Jan 3", "Jan 4")
	})
}

func TestRunNowReturnsTheResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(memory.WithClock(actor.NewGoClock()))
		results := []error{nil, errors.New("no data")}
		var runs []string
		report := func(context.Context, *simba.Term) error {
			runs = append(runs, time.Now().UTC().Format("15:04"))
			return results[len(runs)-1]
		}
		p := simbatest.NewCluster(t, store).Start("a")
		if _, err := p.Schedule("report", simba.Cron("0 3 * * *", "UTC"), report); err != nil {
			t.Fatal(err)
		}
		for _, wantErr := range []error{nil, jobs.ErrRunFailed} {
			time.Sleep(time.Minute)
			if err := runNow(t.Context(), store); !errors.Is(err, wantErr) {
				t.Errorf("got %v, want %v", err, wantErr)
			}
		}
		want(t, runs, "00:01", "00:02")
	})
}

func TestWindowAndEndDate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// at returns a time in Berlin, in January 2000.
		at := func(day, hour, minute int) time.Time {
			return time.Date(2000, time.January, day, hour-1, minute, 0, 0, time.UTC)
		}
		var runs []string
		call := func(context.Context, *simba.Term) error {
			runs = append(runs, time.Now().UTC().Add(time.Hour).Format("Jan 2 15:04"))
			if time.Now().Equal(at(1, 17, 0)) {
				return errors.New("busy")
			}
			return nil
		}
		cluster := simbatest.New(t)
		serve := func(from, until time.Time) {
			time.Sleep(time.Until(from))
			p := cluster.Start("replica", simba.WithLease(day))
			if err := scheduleInWindow(p.Client, at(3, 9, 0), call); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Until(until))
			if err := p.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		serve(at(1, 15, 30), at(1, 17, 0).Add(time.Second)) // leaves a retry
		serve(at(1, 22, 0), at(1, 22, 30))
		serve(at(2, 7, 30), at(2, 8, 30)) // leaves the ticks from 09:00 on
		serve(at(2, 22, 0), at(2, 22, 30))
		serve(at(3, 7, 30), at(3, 11, 30))
		want(t, runs, "Jan 1 16:00", "Jan 1 17:00", "Jan 2 08:00", "Jan 3 08:00", "Jan 3 09:00")
	})
}
