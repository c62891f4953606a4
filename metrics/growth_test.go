package metrics_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/metrics"
	"github.com/simba-go/simba/metrics/prometheus"
)

// A service has new names, keys and entries each day. One of its entries fails.
type service struct {
	*testing.T
	clock  actor.Clock
	store  *memory.Store
	client *simba.Client
	set    *simba.ScheduleSet
	page   http.Handler
	day    int
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func withService(t *testing.T, test func(*service)) {
	synctest.Test(t, func(t *testing.T) {
		clock := actor.NewGoClock()
		s := &service{T: t, clock: clock, store: memory.New(memory.WithClock(clock))}
		s.start()
		defer s.stop()
		test(s)
	})
}

func (s *service) start() {
	s.client = must(simba.Open(s.Context(), s.store,
		simba.WithClock(s.clock), simba.WithLease(time.Hour), simba.WithLogger(slog.New(slog.DiscardHandler))))
	s.set = must(s.client.ScheduleSet("reports"))
	s.page = must(prometheus.Handler(s.client, metrics.WithMaxNames(5)))
}

func (s *service) stop() { must(0, s.client.Close(s.Context())) }

func (s *service) scrape() string {
	synctest.Wait()
	w := httptest.NewRecorder()
	s.page.ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	if w.Code != http.StatusOK {
		s.Fatal(w.Body)
	}
	return w.Body.String()
}

// work does the work of one day in a quarter of an hour.
func (s *service) work() {
	succeed := func(context.Context, *simba.Term) error { return nil }
	fail := func(context.Context, *simba.Term) error { return errors.New("no such address") }
	s.day++
	ctx, today, when := s.Context(), fmt.Sprint("-", s.day), simba.Cron("1,16,31,46 * * * *", "UTC")
	must(0, s.set.Update([]simba.ScheduleEntry{
		{Name: "good" + today, When: when, Func: succeed},
		{Name: "bad" + today, When: when, Func: fail},
	}))
	must(0, s.client.WithLock(ctx, "order"+today, succeed))
	must(0, s.client.Lead(ctx, "import"+today, succeed))
	for _, name := range []string{"mail", "campaign" + today} {
		must(s.client.OnceWith(ctx, name, "key"+today, simba.OnceOptions{Keep: time.Hour}, succeed))
	}
	s.scrape()
	time.Sleep(15 * time.Minute)
	s.scrape()
}

// An idle client wakes each second, so 90 whole days would take half a minute. Records depend on the
// date, so their process ends for the idle hours. Series depend on the process, so it has short days.
func TestNothingGrowsWithThePast(t *testing.T) {
	testtier.NoRace(t)
	for kind, countAfterDay := range map[string]func(*service) int{
		"records": func(s *service) int {
			time.Sleep(90 * time.Minute)
			s.stop()
			time.Sleep(22*time.Hour + 15*time.Minute)
			s.start()
			return len(must(s.store.ListNotes(s.Context(), backend.NoteQuery{Limit: backend.MaxBatch})).Entries)
		},
		"series": func(s *service) int { return strings.Count(s.scrape(), "\nsimba_") },
	} {
		withService(t, func(s *service) {
			counts := map[int]int{}
			for s.day < 90 {
				s.work()
				counts[s.day] = countAfterDay(s)
			}
			s.Logf("%d %s after 45 days, and %d after 90", counts[45], kind, counts[90])
			if counts[90] > counts[45]*105/100 {
				s.Errorf("the %s have grown by more than 5%%", kind)
			}
		})
	}
}

func TestRunningJobKeepsItsNameAfterOthersHaveLeft(t *testing.T) {
	withService(t, func(s *service) {
		for range 10 {
			s.work()
		}
		page := s.scrape()
		for _, want := range []string{
			`simba_last_event_timestamp_seconds{simba_event="run_failed",simba_name="reports.bad-10"}`,
			`simba_schedule_run_duration_seconds_count{error_type="error",simba_name="other"}`,
		} {
			if !strings.Contains(page, want) {
				s.Errorf("no series %s", want)
			}
		}
		if strings.Contains(page, "reports.bad-9") {
			s.Error("yesterday's job still has series")
		}
		must(0, s.set.Update(nil))
		s.scrape()
		time.Sleep(time.Minute)
		const ended = `simba_term_ended_total{simba_kind="schedule",simba_name="reports.bad-10",simba_reason="STOPPED"} 1`
		if page := s.scrape(); !strings.Contains(page, ended) {
			s.Errorf("no series %s in:\n%s", ended, page)
		}
	})
}

// A program closes its client, and then lets its provider export for the last time.
func TestCountsOfLateJobsOutlastClose(t *testing.T) {
	withService(t, func(s *service) {
		for range 10 {
			s.work()
		}
		s.stop()
		const ended = `simba_term_ended_total{simba_kind="schedule",simba_name="reports.bad-10",simba_reason="STOPPED"} 1`
		if page := s.scrape(); !strings.Contains(page, ended) || strings.Contains(page, "simba_session_live") {
			s.Errorf("want the series %s, and no gauge of the session, in:\n%s", ended, page)
		}
		time.Sleep(11 * time.Minute)
		if strings.Contains(s.scrape(), "reports.bad-10") {
			s.Error("the job of a closed client keeps its series")
		}
	})
}
