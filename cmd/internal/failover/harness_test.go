package failover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/schedule/jobs"
)

// A cluster has machines with the crontab "shop" on a store that is 20 ms away, in virtual time.
// That time begins at midnight, and tests name moments by their distance from it.
type cluster struct {
	*testing.T
	clock     actor.Clock
	server    *teststore.Server
	store     *memory.Store // of the server
	operator  *jobs.Operator
	midnight  time.Time
	leaveRuns bool           // for the machines that start from now on
	options   []simba.Option // the same

	mu          sync.Mutex
	starts      []string // such as "dump 2m0s a"
	began       map[string]time.Duration
	notices     []string
	interrupted []observe.RunInterrupted
	waits       []string // such as "shop.upload for shop.dump"
	log         strings.Builder

	// onNotice and onLog, unless nil, are told what living machines report.
	onNotice   func(Notice)
	onLog      func(*machine, slog.Record)
	afterClaim func(tick time.Time) // unless nil
}

func simulate(t *testing.T, story func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{T: t, clock: testclock.New(t), midnight: time.Now(), began: map[string]time.Duration{}}
		c.server = teststore.NewServer(c.clock)
		c.store = c.server.Memory
		c.operator = jobs.New(c.store, simba.WithClock(c.clock))
		t.Cleanup(func() {
			time.Sleep(time.Minute) // calls of machines that are cut off end
			if t.Failed() {
				t.Log(c.logged())
			}
		})
		story(c)
	})
}

func (c *cluster) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.Write(p)
}

func (c *cluster) logged() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.String()
}

func (c *cluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) until(moment string) {
	d, err := time.ParseDuration(moment)
	c.check(err)
	time.Sleep(time.Until(c.midnight.Add(d)))
}

// An entry describes a line.
type entry struct {
	name, times, zone string
	takes             time.Duration
	grace             time.Duration // for which a stopped run goes on
	failures          int           // the attempts for each time that fail
	exclusive         bool
	options           schedule.Options
	// command, unless nil, replaces takes, grace and failures.
	command func(context.Context, *machine, Run) error
}

var minutely = entry{name: "tick", times: "* * * * *"}

type machine struct {
	*Crontab
	cluster *cluster
	name    string
	client  *simba.Client
	log     *slog.Logger

	cutOff, dead atomic.Bool
	skew, writes atomic.Int64
	lag          atomic.Int64 // is added to each call
	losesAnswer  atomic.Bool  // a cut-off loses the answer to the next write of a request
	cannotLock   atomic.Bool  // attempts fail, as they do behind a write that is being committed
	// onClaim, unless nil, replaces each write of the claims.
	onClaim atomic.Pointer[func(write func() error) error]
}

var errCutOff = errors.New("the network is down")

func (m *machine) intercept(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
	time.Sleep(20*time.Millisecond + time.Duration(m.lag.Load()))
	if m.cutOff.Load() || m.cannotLock.Load() && call.Method == "Acquire" {
		return errCutOff
	}
	if call.Method == "PutNote" || call.Method == "WriteNotes" {
		m.writes.Add(1)
		if job.ParseControl(writtenWith(call, `"runs"`)).Runs != nil && m.losesAnswer.Swap(false) {
			_ = do(ctx)
			m.cutOff.Store(true)
			return errCutOff
		}
	}
	claims := writtenWith(call, `"through"`)
	if m.cluster.afterClaim != nil && claims != "" {
		defer m.cluster.afterClaim(timeOf(cronnote.ParseClaims(claims).Through))
	}
	if hook := m.onClaim.Load(); hook != nil && claims != "" {
		return (*hook)(func() error { return do(ctx) })
	}
	return do(ctx)
}

// writesOf returns the notes that a call writes, alone or in a batch.
func writesOf(call *teststore.Call) []backend.NoteWrite {
	if call.Method == "PutNote" {
		return []backend.NoteWrite{{Lease: backend.Lease{Name: call.NoteOf}, Note: call.Note}}
	}
	return call.Writes
}

// writtenWith returns the first text with a field that a call writes, or "".
func writtenWith(call *teststore.Call, field string) string {
	for _, w := range writesOf(call) {
		if strings.Contains(w.Note.Text, field) {
			return w.Note.Text
		}
	}
	return ""
}

// A machineLog also passes its records to onLog.
type machineLog struct {
	slog.Handler
	machine *machine
}

func (l machineLog) Handle(ctx context.Context, r slog.Record) error {
	if m := l.machine; m.cluster.onLog != nil && !m.dead.Load() {
		m.cluster.onLog(m, r)
	}
	return l.Handler.Handle(ctx, r)
}

// connect returns a machine that runs nothing yet.
func (c *cluster) connect(name string) *machine {
	m := &machine{cluster: c, name: name}
	m.log = slog.New(machineLog{slog.New(slog.NewTextHandler(c, nil)).With("machine", name).Handler(), m})
	var err error
	m.client, err = simba.Open(c.Context(), c.server.Connect(m.intercept),
		append([]simba.Option{simba.WithClock(c.clock), simba.WithLabel(name), simba.WithLogger(m.log)}, c.options...)...)
	c.check(err)
	c.Cleanup(func() { m.stop(c.Context()) })
	return m
}

// start starts a machine, and waits for a second.
func (c *cluster) start(name string, file ...entry) *machine {
	return c.connect(name).start(file...)
}

func (m *machine) start(file ...entry) *machine {
	c := m.cluster
	var err error
	m.Crontab, err = Start(c.Context(), Config{
		Client: m.client, Name: "shop", Log: m.log, Events: c.observe, Notify: m.notify, LeaveRuns: c.leaveRuns,
		Wall: func() moment { return schedule.WallClock() + moment(m.skew.Load()) },
	}, m.lines(file...))
	c.check(err)
	time.Sleep(time.Second)
	return m
}

func (c *cluster) observe(event observe.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := event.(observe.RunInterrupted); ok {
		c.interrupted = append(c.interrupted, e)
	}
	if e, ok := event.(observe.TickWaits); ok {
		c.waits = append(c.waits, e.Name+" for "+e.For)
	}
}

func (m *machine) stop(abort context.Context) {
	if m.Crontab != nil {
		if err := m.Stop(abort); err != nil {
			m.cluster.Error(err)
		}
	}
	_ = m.client.Close(abort) // fails for a machine that is cut off
}

func (m *machine) terminate() { m.stop(m.cluster.Context()) }

func (m *machine) kill() {
	m.cutOff.Store(true)
	m.dead.Store(true)
}

func (m *machine) notify(notices []Notice) {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	for _, n := range notices {
		if !m.dead.Load() {
			m.cluster.notices = append(m.cluster.notices, n.Name+": "+n.Text)
			if m.cluster.onNotice != nil {
				m.cluster.onNotice(n)
			}
		}
	}
}

func (m *machine) lines(file ...entry) (lines []Line) {
	for _, e := range file {
		o, zone := e.options, cmp.Or(e.zone, "UTC")
		o.Durable, o.StartWithin, o.Drain = true, cmp.Or(o.StartWithin, DefaultStartWithin), cmp.Or(o.Drain, time.Hour)
		plan, err := schedule.NewPlan("", schedule.Cron(e.times, zone), o)
		m.cluster.check(err)
		lines = append(lines, Line{
			Name: "shop." + e.name, SpreadName: "shop." + e.name, Times: e.times, Zone: zone, Plan: plan,
			Exclusive: e.exclusive, Execute: func(ctx context.Context, r Run) error { return m.execute(ctx, e, r) },
		})
	}
	return lines
}

func (m *machine) execute(ctx context.Context, e entry, r Run) error {
	if e.command != nil {
		return e.command(ctx, m, r)
	}
	c := m.cluster
	c.mu.Lock()
	if start := fmt.Sprint(e.name, " ", r.Tick.Sub(c.midnight), " ", m.name); !m.dead.Load() {
		c.starts, c.began[start] = append(c.starts, start), time.Since(c.midnight)
	}
	c.mu.Unlock()
	select {
	case <-ctx.Done():
		time.Sleep(e.grace)
		return context.Cause(ctx)
	case <-time.After(e.takes + time.Millisecond):
	}
	if r.Attempt <= e.failures {
		return errors.New("disk full")
	}
	return nil
}

// takeStarts returns the runs that have started since the last call.
func (c *cluster) takeStarts() (starts []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	starts, c.starts = c.starts, nil
	return starts
}

func (c *cluster) wantStarts(want ...string) {
	c.Helper()
	if got := c.takeStarts(); !slices.Equal(got, want) {
		c.Errorf("got the runs %q, want %q", got, want)
	}
}

func (c *cluster) startOf(run string) time.Duration {
	c.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.began[run] == 0 {
		c.Errorf("%q has not started", run)
	}
	return c.began[run]
}

// wantNotices takes a part of each notice.
func (c *cluster) wantNotices(want ...string) {
	c.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.EqualFunc(c.notices, want, strings.Contains) {
		c.Errorf("got the notices %q, want %q", c.notices, want)
	}
}

// wantJob checks the state of a line as operators see it, and a part of its error.
func (c *cluster) wantJob(name string, state jobs.State, failure string) jobs.Job {
	c.Helper()
	found, err := c.operator.List(c.Context(), "shop."+name)
	c.check(err)
	j := found[0]
	if j.State != state || !strings.Contains(j.Error, failure) || failure == "" && j.Error != "" {
		c.Errorf("got %+v, want the state %s and the error %q", j, state, failure)
	}
	return j
}

func (c *cluster) pause(name string, length time.Duration) {
	c.Helper()
	_, err := c.operator.Pause(c.Context(), "shop."+name, jobs.PauseOptions{For: length})
	c.check(err)
}
