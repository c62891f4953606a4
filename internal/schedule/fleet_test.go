package schedule_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

// fleet runs the schedule "report" in several real clients, with an operator. Time is virtual, and
// starts at midnight UTC.
type fleet struct {
	*jobs.Operator
	t       *testing.T
	store   *memory.Store
	cluster *simbatest.Cluster

	mu       sync.Mutex
	runs     []string // as "NOW PROCESS TICK #ATTEMPT"
	warnings strings.Builder
}

// fleetLease is long, because renewals are the greatest cost of these tests.
const fleetLease = 45 * second

var ctx = context.Background()

func inFleet(t *testing.T, test func(f *fleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		clock := testclock.New(t)
		f := &fleet{t: t, store: memory.New(memory.WithClock(clock))}
		f.cluster = simbatest.NewCluster(t, f.store)
		f.Operator = jobs.New(f.store, simba.WithClock(clock), simba.WithLogger(slog.New(slog.DiscardHandler)))
		test(f)
	})
}

func (f *fleet) Write(line []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.warnings.Write(line)
}

type work = func(context.Context) error

// start starts a process with the schedule. It leads, or waits behind the earlier ones.
func (f *fleet) start(name string, when simba.When, w work, opts ...simba.ScheduleOption) *simbatest.Process {
	log := slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: slog.LevelWarn}))
	p := f.cluster.Start(name, simba.WithLabel(name), simba.WithLease(fleetLease), simba.WithLogger(log))
	must(p.Schedule("report", when, func(ctx context.Context, _ *simba.Term) error {
		tick := simba.TickOf(ctx)
		f.mu.Lock()
		f.runs = append(f.runs, fmt.Sprintf("%s %s %s #%d", clock(time.Now()), name, clock(tick.Time), tick.Attempt))
		f.mu.Unlock()
		return w(ctx)
	}, opts...))
	synctest.Wait()
	return p
}

// until lets time pass until d after midnight.
func (f *fleet) until(d time.Duration) {
	time.Sleep(time.Until(at(d)))
	synctest.Wait()
}

func at(d time.Duration) time.Time { return time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC).Add(d) }

func momentAt(d time.Duration) schedule.Moment { return schedule.Moment(at(d).UnixNano()) }

func (f *fleet) pause()  { must(f.Pause(ctx, "report", jobs.PauseOptions{})) }
func (f *fleet) resume() { must(f.Resume(ctx, "report", jobs.ResumeOptions{})) }

// request asks for a run whose tick is the current time.
func (f *fleet) request() { must(f.Run(ctx, "report", jobs.RunOptions{})) }

// stored returns the record at the store, and the number of its writes.
func (f *fleet) stored() (r schedule.Record, writes uint64) {
	synctest.Wait()
	note := must(f.store.ReadNotes(ctx, []string{job.RunsName("report")}))[0].Note
	r, _ = schedule.ParseRecord(note.Text)
	return r, note.Version
}

func (f *fleet) record() schedule.Record {
	r, _ := f.stored()
	return r
}

func (f *fleet) wantRuns(want ...string) {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Equal(f.runs, want) {
		f.t.Errorf("the runs are\n%s\nwant\n%s", strings.Join(f.runs, "\n"), strings.Join(want, "\n"))
	}
}

// notices are the warnings that only say what an operator has done, or that trouble is over.
var notices = []string{"operator", "pause of the job", "a handover stopped a run", "succeed again"}

// wantWarnings checks that each warning or error in the log has one of the texts, and the reverse.
func (f *fleet) wantWarnings(texts ...string) {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	for line := range strings.Lines(f.warnings.String()) {
		has := func(text string) bool { return strings.Contains(line, text) }
		if !slices.ContainsFunc(notices, has) && !slices.ContainsFunc(texts, has) {
			f.t.Errorf("unexpected in the log: %s", line)
		}
	}
	for _, text := range texts {
		if !strings.Contains(f.warnings.String(), text) {
			f.t.Errorf("the log lacks %q:\n%s", text, &f.warnings)
		}
	}
}

// wantNoFailure checks that neither the log nor the record shows a failure or unfinished work.
func (f *fleet) wantNoFailure() {
	f.t.Helper()
	f.wantWarnings()
	if r := f.record(); r.Failure != 0 || r.Unfinished != 0 {
		f.t.Errorf("the record is %+v, want no failure and no unfinished tick", r)
	}
}

// wantFailure checks the process, the tick and the start of the error of the last failure.
func (f *fleet) wantFailure(by string, tick time.Duration, text string) {
	f.t.Helper()
	if r := f.record(); r.FailedBy != by || r.FailedTick != momentAt(tick) || !strings.HasPrefix(r.Error, text) {
		f.t.Errorf("the record is %+v, want the failure %q of %q for the tick at %v", r, text, by, tick)
	}
}
