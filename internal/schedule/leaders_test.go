package schedule_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/simbatest"
)

// leaders runs one schedule in real clients, one after the other. Time starts at midnight UTC.
type leaders struct {
	*simbatest.Process // the newest one
	t                  *testing.T
	cluster            *simbatest.Cluster
	schedule           *simba.Schedule
	started            int

	mu   sync.Mutex
	runs []string // as "NOW for TICK #ATTEMPT"
	log  strings.Builder
}

func withLeaders(t *testing.T, test func(l *leaders)) {
	synctest.Test(t, func(t *testing.T) { test(&leaders{t: t, cluster: simbatest.New(t)}) })
}

func (l *leaders) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.Write(line)
}

// deploy replaces the process, and lets the time d pass.
func (l *leaders) deploy(d time.Duration, when simba.When, work func(context.Context) error, opts ...simba.ScheduleOption) {
	l.stop(0)
	l.started++
	l.Process = l.cluster.Start(fmt.Sprint(l.started), simba.WithLease(45*second), simba.WithLogger(slog.New(slog.NewTextHandler(l, nil))))
	var err error
	l.schedule, err = l.Schedule("report", when, func(ctx context.Context, _ *simba.Term) error {
		tick := simba.TickOf(ctx)
		l.mu.Lock()
		l.runs = append(l.runs, fmt.Sprintf("%s for %s #%d", clock(time.Now()), clock(tick.Time), tick.Attempt))
		l.mu.Unlock()
		return work(ctx)
	}, opts...)
	if err != nil {
		l.t.Fatal(err)
	}
	time.Sleep(d)
	synctest.Wait()
}

// stop closes the process, and lets the time d pass.
func (l *leaders) stop(d time.Duration) {
	if l.Process != nil {
		l.Close(l.t.Context())
		l.Process = nil
	}
	time.Sleep(d)
}

func (l *leaders) want(runs string, logged ...string) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if got := strings.Join(l.runs, ", "); got != runs {
		l.t.Errorf("runs: %s\nwant: %s", got, runs)
	}
	for _, text := range logged {
		if strings.Count(l.log.String(), text) != 1 {
			l.t.Errorf("want %q once in the log:\n%s", text, &l.log)
		}
	}
}

func clock(t time.Time) string { return t.UTC().Format("15:04") }

func succeeds(context.Context) error  { return nil }
func fails(context.Context) error     { return errors.New("disk full") }
func hangs(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }

var nightly = simba.Cron("3 0 * * *", "UTC")

func TestRetryOnEachLeader(t *testing.T) {
	withLeaders(t, func(l *leaders) {
		retry := simba.Retry(5, minute)
		l.deploy(4*minute, nightly, hangs, retry, simba.Drain(0))
		l.deploy(2*minute, nightly, hangs, retry)
		l.Crash()
		l.Process = nil
		l.deploy(4*minute, nightly, fails, retry)
		if s := l.schedule.Snapshot(); clock(s.Due) != "00:03" || clock(s.Next) != "00:13" || s.Tick.Attempt != 4 {
			t.Errorf("during the back-off: %+v", s)
		}
		l.deploy(5*minute, nightly, succeeds, retry)
		l.deploy(20*minute, nightly, succeeds, retry)
		l.want("00:03 for 00:03 #1, 00:04 for 00:03 #2, 00:07 for 00:03 #3, 00:09 for 00:03 #4, 00:13 for 00:03 #5")
		s := l.schedule.Snapshot()
		if clock(s.LastSuccess) != "00:13" || clock(s.LastFailure) != "00:09" || s.Failure != "disk full" || s.LastErr != nil || s.Due.UTC().Day() != 2 {
			t.Errorf("a leader without runs shows %+v", s)
		}
	})
}

// Values from an empty configuration must not turn retries off silently.
func TestRetryWithoutValuesIsRefused(t *testing.T) {
	err := simba.CheckSchedule(nightly, simba.Retry(0, 0))
	if e, ok := errors.AsType[*simba.ScheduleError](err); !ok || e.Field != simba.FieldAttempts {
		t.Errorf("got %v, want an error about the attempts", err)
	}
}

func TestGivingUp(t *testing.T) {
	withLeaders(t, func(l *leaders) {
		l.deploy(6*minute, simba.Rate(2*minute), hangs, simba.Retry(2, 3*minute), simba.RunTimeout(minute))
		l.want("00:00 for 00:00 #1, 00:04 for 00:00 #2, 00:05 for 00:04 #1", `ERROR msg="simba: giving up`)
		if s := l.schedule.Snapshot(); s.Tick.Skipped != 1 || !errors.Is(s.LastErr, context.DeadlineExceeded) || clock(s.Due) != "00:00" {
			t.Errorf("unexpected snapshot: %+v", s)
		}
	})
}

func TestInterruptedRunIsReportedOnce(t *testing.T) {
	withLeaders(t, func(l *leaders) {
		for range 3 {
			l.deploy(4*minute, nightly, hangs, simba.Durable())
		}
		l.want("00:03 for 00:03 #1", `WARN msg="simba: a run of a schedule was interrupted`)
		if s := l.schedule.Snapshot(); s.LastErr == nil || clock(s.LastFailure) != "00:04" {
			t.Errorf("unexpected snapshot: %+v", s)
		}
	})
}

func TestStartWithin(t *testing.T) {
	withLeaders(t, func(l *leaders) {
		for _, down := range []time.Duration{0, 11 * minute, 11 * minute, 0, 4 * minute} {
			l.stop(down)
			l.deploy(minute, simba.Rate(10*minute), succeeds, simba.Durable(), simba.StartWithin(3*minute))
		}
		l.want("00:00 for 00:00 #1, 00:12 for 00:10 #1, 00:30 for 00:30 #1", "too late to start")
	})
}

func TestTickWithoutDurable(t *testing.T) {
	for _, when := range []simba.When{simba.Every(minute), simba.Rate(minute), simba.Cron("* * * * *", "UTC"), simba.Cron("@every 1m", "")} {
		withLeaders(t, func(l *leaders) {
			l.deploy(90*second, when, succeeds)
			l.want("00:00 for 00:00 #1, 00:01 for 00:01 #1")
			if s := l.schedule.Snapshot(); time.Since(s.LastSuccess) != 30*second || !s.LastFailure.IsZero() {
				t.Errorf("%v: %+v", when, s)
			}
		})
	}
}

func TestScheduleIsNotSilent(t *testing.T) {
	withLeaders(t, func(l *leaders) {
		l.deploy(minute, simba.Cron("0 0 */2 * 1", "UTC"), succeeds, simba.Volatile())
		l.deploy(5*minute, simba.Rate(math.MaxInt64), succeeds, simba.Durable())
		l.want("00:01 for 00:01 #1", "day of month AND the day of week", `ERROR msg="simba: a schedule has no next tick`)
		if l.schedule.Snapshot().LastErr == nil {
			t.Error("the snapshot has no error")
		}
	})
}

func TestNeverIsNotStalled(t *testing.T) {
	for _, opts := range [][]simba.ScheduleOption{nil, {simba.Volatile()}} {
		withLeaders(t, func(l *leaders) {
			l.deploy(minute, onRequest, succeeds, opts...)
			if s := l.schedule.Snapshot(); !s.OnRequest || !s.Next.IsZero() || s.LastErr != nil {
				t.Errorf("unexpected snapshot: %+v", s)
			}
			l.wantNoLog("ERROR", "WARN")
		})
	}
}

// TestEditsMatchModel deploys random expressions and zones. As in cron(8), a minute has a run if it
// matches the expression that is installed at that time.
func TestEditsMatchModel(t *testing.T) {
	withLeaders(t, func(l *leaders) {
		r := rand.New(rand.NewPCG(1, 2))
		var want []string
		l.stop(30 * second)
		for range 40 {
			step, minutes, zone, offset := 2+r.IntN(9), r.IntN(12), "UTC", 0
			if r.IntN(2) == 0 {
				zone, offset = "Asia/Kathmandu", 45
			}
			for i := range minutes {
				if at := time.Now().UTC().Add(time.Duration(i+1) * minute); (at.Minute()+offset)%60%step == 0 {
					want = append(want, fmt.Sprintf("%s for %[1]s #1", clock(at)))
				}
			}
			l.deploy(time.Duration(minutes)*minute, simba.Cron(fmt.Sprintf("*/%d * * * *", step), zone), succeeds, simba.Durable())
		}
		l.want(strings.Join(want, ", "))
	})
}

func TestEditKeepsMissedTick(t *testing.T) {
	for line, want := range map[string]string{"2 0 * * *": "00:05 for 00:03 #1", "4 0 * * *": "00:05 for 00:04 #1"} {
		withLeaders(t, func(l *leaders) {
			l.deploy(minute, nightly, succeeds, simba.Durable())
			l.stop(4 * minute)
			l.deploy(minute, simba.Cron(line, "UTC"), succeeds, simba.Durable())
			l.deploy(minute, simba.Cron(line, "UTC"), succeeds, simba.Durable())
			l.want(want)
		})
	}
}

// TestEditWithoutRecord: an older version has left only its last tick, which the new times lack.
func TestEditWithoutRecord(t *testing.T) {
	h, s := newDurable(t, schedule.Cron("0 4 * * *", "UTC"), 0)
	s.note = earlierNote(tickNote(-9 * time.Hour))
	h.lead(100 * time.Hour)
	h.sleep(17 * time.Hour)
	h.wantStarts(16 * time.Hour)
}
