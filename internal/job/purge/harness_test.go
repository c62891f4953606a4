package purge_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/testlog"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

const (
	day   = 24 * time.Hour
	month = 31 * day
	// round is the time in which a new process deletes what has expired.
	round = 2 * time.Hour
)

// A cluster has processes with the set "shop", in virtual time.
type cluster struct {
	*testing.T
	clock    actor.Clock
	store    *memory.Store
	operator *jobs.Operator
	hook     teststore.CallHook // for the processes that start from now on
	runs     atomic.Int64
	log      testlog.Buffer // of all processes
}

func simulate(t *testing.T, story func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{T: t, clock: testclock.New(t)}
		c.store = memory.New(memory.WithClock(c.clock))
		c.operator = jobs.New(c.store, simba.WithClock(c.clock))
		story(c)
	})
}

func (c *cluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) entry(name, times string) simba.ScheduleEntry {
	return simba.ScheduleEntry{Name: name, When: simba.Cron(times, "UTC"), Func: func(context.Context, *simba.Term) error {
		c.runs.Add(1)
		return nil
	}}
}

// daily returns an entry that runs half an hour after the start of the test.
func (c *cluster) daily(name string) simba.ScheduleEntry { return c.entry(name, "30 0 * * *") }

type process struct {
	*simba.ScheduleSet
	client *simba.Client
}

func (p process) close() { _ = p.client.Close(context.Background()) }

// connect returns a process without a list.
func (c *cluster) connect() process {
	var store simba.Store = c.store
	if c.hook != nil {
		store = teststore.Intercept(c.store, c.hook)
	}
	client, err := simba.Open(c.Context(), store,
		simba.WithClock(c.clock), simba.WithLease(time.Hour), simba.WithLogger(slog.New(slog.NewTextHandler(&c.log, nil))))
	c.check(err)
	set, err := client.ScheduleSet("shop")
	c.check(err)
	p := process{set, client}
	c.Cleanup(p.close)
	return p
}

func (c *cluster) start(list ...simba.ScheduleEntry) process {
	p := c.connect()
	c.check(p.Update(list))
	return p
}

// run runs a process for a round.
func (c *cluster) run(list ...simba.ScheduleEntry) {
	p := c.start(list...)
	time.Sleep(round)
	p.close()
}

// expire runs entries, removes them, and lets a month pass without a process.
func (c *cluster) expire(list ...simba.ScheduleEntry) {
	c.run(list...)
	c.run()
	time.Sleep(month)
}

// wantRecords takes the sorted names of all notes of the set, such as "a a/runs".
func (c *cluster) wantRecords(want string) {
	c.Helper()
	page, err := c.store.ListNotes(c.Context(), backend.NoteQuery{Prefix: "shop.", Limit: backend.MaxBatch})
	c.check(err)
	var names []string
	for _, e := range page.Entries {
		names = append(names, strings.NewReplacer("shop.", "", ":simba.", "/").Replace(e.Name))
	}
	slices.Sort(names)
	if got := strings.Join(names, " "); got != want {
		c.Errorf("got the records %q, want %q", got, want)
	}
}

// wantLines checks how many lines of the log contain part.
func (c *cluster) wantLines(want int, part string) {
	c.Helper()
	if log := c.log.String(); strings.Count(log, part) != want {
		c.Errorf("want %d lines with %q:\n%s", want, part, log)
	}
}

func (c *cluster) wantRuns(want int64) {
	c.Helper()
	if got := c.runs.Load(); got != want {
		c.Errorf("got %d runs, want %d", got, want)
	}
}

func (c *cluster) job(name string) jobs.Job {
	c.Helper()
	found, err := c.operator.List(c.Context(), "shop."+name)
	c.check(err)
	return found[0]
}

func deletes(call *teststore.Call) bool {
	return slices.ContainsFunc(call.Writes, func(w backend.NoteWrite) bool { return w.Delete })
}

// forbidDeletions applies to the processes that start from now on.
func (c *cluster) forbidDeletions() {
	c.hook = teststore.Before(func(_ context.Context, call *teststore.Call) error {
		if deletes(call) {
			c.Errorf("a process deletes %+v", call.Writes)
		}
		return nil
	})
}
