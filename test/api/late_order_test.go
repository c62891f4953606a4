package api_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/schedule/jobs"
)

// lateJob is a daily job of a service that has been down. Virtual time begins at midnight.
type lateJob struct {
	name, times string
	takes       time.Duration
	opts        []simba.ScheduleOption
}

// lateRuns has the runs of such jobs.
type lateRuns struct {
	mu     sync.Mutex
	order  []string
	starts map[string]time.Time // of the first run of each job
	ticks  map[string]simba.Tick
}

func (r *lateRuns) task(j lateJob) simba.TaskFunc {
	return func(ctx context.Context, _ *simba.Term) error {
		r.mu.Lock()
		if r.starts == nil {
			r.starts, r.ticks = map[string]time.Time{}, map[string]simba.Tick{}
		}
		if r.order = append(r.order, j.name); r.starts[j.name].IsZero() {
			r.starts[j.name], r.ticks[j.name] = time.Now(), simba.TickOf(ctx)
		}
		r.mu.Unlock()
		select {
		case <-time.After(j.takes):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (r *lateRuns) schedule(p *process, all ...lateJob) {
	for _, j := range all {
		must(p.Schedule(j.name, simba.Cron(j.times, "UTC"), r.task(j), j.opts...))
	}
}

func (r *lateRuns) startSet(p *process, all ...lateJob) {
	var entries []simba.ScheduleEntry
	for _, j := range all {
		entries = append(entries, simba.ScheduleEntry{Name: j.name, When: simba.Cron(j.times, "UTC"), Func: r.task(j), Options: j.opts})
	}
	must(0, must(p.ScheduleSet("shop")).Update(entries))
}

func (r *lateRuns) wantOrder(t *testing.T, want ...string) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.order, want) {
		t.Errorf("the runs began in the order %q, want %q", r.order, want)
	}
}

func (r *lateRuns) wantStart(t *testing.T, name string, from time.Time, least, most time.Duration) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if after := r.starts[name].Sub(from); after < least || after > most {
		t.Errorf("%s began after %v, want %v to %v", name, after, least, most)
	}
}

// startDistant starts a process whose calls take time, so that it has all jobs before its first answer.
func (env *testEnv) startDistant() *process {
	p := &process{events: &eventLog{wait: env.wait}}
	p.Client = must(env.open(env.t.Context(), distantStore(env, time.Millisecond), simba.WithEvents(p.events.add)))
	env.t.Cleanup(func() { must(0, p.Close(context.Background())) })
	return p
}

// goDown lets a process record the jobs just after midnight, and returns at a time of day without one.
func goDown(env *testEnv, start func(*process), until time.Duration) time.Time {
	back := time.Now().Add(until)
	time.Sleep(time.Second)
	p := env.startDirect()
	start(p)
	time.Sleep(10 * time.Second)
	must(0, p.Close(context.Background()))
	time.Sleep(time.Until(back))
	return back
}

func TestLateTicksKeepTheirOrder(t *testing.T) {
	const hour, minute, second = time.Hour, time.Minute, time.Second
	export := func(takes time.Duration) lateJob { return lateJob{name: "export", times: "0 1 * * *", takes: takes} }
	retriesWithin := func(d time.Duration) []simba.ScheduleOption {
		return []simba.ScheduleOption{simba.Reliable(), simba.RetryWithin(d)}
	}
	type window struct{ least, most time.Duration }
	for _, c := range []struct {
		name   string
		jobs   []lateJob // in the order in which they must start
		back   time.Duration
		starts window // of the last job, after the restart
	}{
		{"one tick is under a minute late", []lateJob{export(0)}, hour + 58*second, window{0, 0}},
		{"one tick is later", []lateJob{export(0)}, 7 * hour, window{second, second}},
		{"equal ticks do not wait for each other",
			[]lateJob{export(hour), {name: "export2", times: "0 1 * * *"}}, 7 * hour, window{second, second}},
		{"a tick waits for an earlier run",
			[]lateJob{export(2 * minute), {name: "cleanup", times: "0 2 * * *"}}, 7 * hour, window{121 * second, 121 * second}},
		{"but only for the distance of their ticks",
			[]lateJob{export(hour), {name: "cleanup", times: "1 1 * * *"}}, 7 * hour, window{61 * second, 61 * second}},
		{"and for five minutes in all",
			[]lateJob{export(hour), {name: "index", times: "0 2 * * *", takes: hour}, {name: "cleanup", times: "0 3 * * *"}},
			7 * hour, window{4*minute + 50*second, 5*minute - second}},
		{"a tick that is only seconds late waits too",
			[]lateJob{export(minute), {name: "cleanup", times: "0 7 * * *"}}, 7*hour + 10*second, window{61 * second, 61 * second}},
		{"and so does one that comes during the wait",
			[]lateJob{export(minute), {name: "index", times: "0 2 * * *", takes: minute}, {name: "cleanup", times: "0 7 * * *"}},
			7*hour - 5*second, window{121 * second, 121 * second}},
		{"a later one is on time",
			[]lateJob{export(hour), {name: "cleanup", times: "0 7 * * *"}}, 7*hour - minute, window{minute, minute}},
		{"a tick that is too late for retries still waits",
			[]lateJob{export(minute), {name: "cleanup", times: "0 2 * * *", opts: retriesWithin(hour)}}, 7 * hour, window{61 * second, 61 * second}},
		{"the wait leaves time for RetryWithin",
			[]lateJob{export(hour), {name: "cleanup", times: "58 6 * * *", opts: retriesWithin(4 * minute)}}, 7 * hour, window{minute, minute}},
		{"the wait leaves time for StartWithin",
			[]lateJob{export(hour), {name: "cleanup", times: "59 6 * * *", opts: []simba.ScheduleOption{simba.StartWithin(2 * minute)}}},
			7 * hour, window{30 * second, 30 * second}},
	} {
		for _, form := range []string{"schedules", "set"} {
			t.Run(c.name+"/"+form, func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					var runs lateRuns
					reversed := slices.Clone(c.jobs)
					slices.Reverse(reversed)
					start := func(p *process) { runs.schedule(p, reversed...) }
					if form == "set" {
						start = func(p *process) { runs.startSet(p, reversed...) }
					}
					back := goDown(env, start, c.back)
					p := env.startDistant()
					start(p)
					time.Sleep(6 * minute)
					last := c.jobs[len(c.jobs)-1].name
					runs.wantStart(t, last, back, c.starts.least, c.starts.most+second)
					if last != "export2" {
						var names []string
						for _, j := range c.jobs {
							names = append(names, j.name)
						}
						runs.wantOrder(t, names...)
					}
					late := eventsOf[observe.RunLate](p.events)
					if len(late) == 0 || late[0].Late < c.back-hour {
						t.Errorf("got the events %+v, want that of a run that is %v late", late, c.back-hour)
					}
				})
			})
		}
	}
}

// The job of every five minutes waits less than the others. That must not shorten the wait of a later tick.
func TestPunctualTickOvertakesNoWaitingOne(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var runs, pings lateRuns
		start := func(p *process) {
			runs.schedule(p, lateJob{name: "backup", times: "2 0 * * *", takes: 20 * time.Minute},
				lateJob{name: "export", times: "10 0 * * *"}, lateJob{name: "cleanup", times: "17 0 * * *"})
			pings.schedule(p, lateJob{name: "ping", times: "*/5 * * * *"})
		}
		goDown(env, start, 15*time.Minute+30*time.Second)
		p, operator := env.startDistant(), env.operator()
		start(p)
		for range 12 {
			time.Sleep(30 * time.Second)
			for _, j := range must(operator.List(t.Context())) {
				isWaiting := j.Name == "export" && j.Tick.IsZero()
				if j.NeedsAttention() || isWaiting != (j.Name == "export" && strings.Contains(j.Reason, "may be waiting")) {
					t.Errorf("%s is %s: %s%s", j.Name, j.State, j.Reason, j.Error)
				}
			}
		}
		runs.wantOrder(t, "backup", "export", "cleanup")
		isCleanup := func(e observe.RunLate) bool { return e.Name == "cleanup" }
		if late := eventsOf[observe.RunLate](p.events); !slices.ContainsFunc(late, isCleanup) {
			t.Errorf("got %+v, want the punctual tick among the late runs", late)
		}
		var waits []string
		for _, e := range eventsOf[observe.TickWaits](p.events) {
			waits = append(waits, e.Name+" for "+e.For)
		}
		if len(waits) != 4 || !slices.Contains(waits, "export for backup") || !slices.Contains(waits, "cleanup for export") {
			t.Errorf("got the waits %q, want one each for export, cleanup and two pings", waits)
		}
	})
}

// A deployment moves a long run. Only after real downtime must later ticks wait for its retry.
func TestMovedRunHoldsTicksOnlyAfterDowntime(t *testing.T) {
	for _, c := range []struct {
		downtime, wait time.Duration
		hasFailed      bool // the run that moves is a retry already
	}{
		{30 * time.Second, 0, false},
		{30 * time.Second, 0, true},
		{time.Hour, 4*time.Minute + 50*time.Second, false},
	} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			var runs lateRuns
			batch := func(ctx context.Context, term *simba.Term) error {
				if c.hasFailed && simba.TickOf(ctx).Attempt == 1 {
					return errors.New("disk full")
				}
				return runs.task(lateJob{name: "batch", takes: 2 * time.Hour})(ctx, term)
			}
			start := func(p *process) {
				must(p.Schedule("batch", simba.Cron("1 0 * * *", "UTC"), batch, simba.Reliable(), simba.Drain(0)))
				runs.schedule(p, lateJob{name: "report", times: "10 0 * * *"})
			}
			time.Sleep(time.Second)
			p := env.startDirect()
			start(p)
			time.Sleep(9*time.Minute + 40*time.Second)
			must(0, p.Close(t.Context()))
			time.Sleep(c.downtime)
			back := time.Now()
			start(env.startDistant())
			time.Sleep(6 * time.Minute)
			runs.wantStart(t, "report", back, c.wait, c.wait+time.Second)
		})
	}
}

// The set must not move a job that waits, because it would begin its wait again on the new replica.
func TestLateTicksKeepTheirOrderWhileASetSpreads(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var runs lateRuns
		var all []lateJob
		var names []string
		for i := range 12 {
			all = append(all, lateJob{name: fmt.Sprint("j", i), times: fmt.Sprintf("0 %d * * *", i+1), takes: 10 * time.Second})
			names = append(names, all[i].name)
		}
		start := func(p *process) { runs.startSet(p, all...) }
		goDown(env, start, 13*time.Hour)
		start(env.startDirect())
		time.Sleep(time.Second)
		start(env.startDirect())
		time.Sleep(6 * time.Minute)
		runs.wantOrder(t, names...)
	})
}

func TestTicksOfAPauseRunInTheirOrder(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var runs lateRuns
		runs.startSet(env.startDirect(), lateJob{name: "a", times: "0 8 * * *"}, lateJob{name: "z", times: "0 1 * * *", takes: time.Minute})
		time.Sleep(time.Minute)
		operator := env.operator()
		must(operator.PauseSet(t.Context(), "shop", jobs.PauseOptions{}))
		time.Sleep(9 * time.Hour)
		resumed := time.Now()
		must(operator.ResumeSet(t.Context(), "shop", jobs.ResumeOptions{}))
		time.Sleep(6 * time.Minute)
		runs.wantOrder(t, "z", "a")
		runs.wantStart(t, "a", resumed, time.Minute, 90*time.Second)
	})
}

// A frequent job must keep each of its runs, and the delay must not pass from tick to tick.
func TestLateRunsCostFrequentJobsNoTick(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var runs, minutely lateRuns
		all := []lateJob{{name: "a", times: "0 1 * * *", takes: time.Hour}, {name: "b", times: "0 2 * * *", takes: time.Hour}}
		goDown(env, func(p *process) { runs.schedule(p, all...) }, 7*time.Hour-time.Second)
		p := env.startDirect()
		runs.schedule(p, all...)
		minutely.schedule(p, lateJob{name: "minutely", times: "* * * * *"})
		time.Sleep(10*time.Minute - time.Second)
		minutely.wantOrder(t, slices.Repeat([]string{"minutely"}, 10)...)
		for _, late := range eventsOf[observe.RunLate](p.events) {
			if tick := time.Unix(0, late.Tick); late.Name == "minutely" && (tick.UTC().Minute() > 4 || late.Late > 30*time.Second) {
				t.Errorf("the run for %v was %v late", tick, late.Late)
			}
		}
	})
}

// A waiting tick has not begun, so a deployment or a crash during the wait loses nothing.
func TestTickThatWaitsOutlastsItsProcess(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var runs lateRuns
		start := func(p *process) { runs.schedule(p, lateJob{name: "a", times: "0 1 * * *"}) }
		goDown(env, start, 7*time.Hour)
		p := env.startDirect()
		start(p)
		time.Sleep(500 * time.Millisecond)
		closing := time.Now()
		if must(0, p.Close(t.Context())); time.Since(closing) > time.Second {
			t.Errorf("Close took %v", time.Since(closing))
		}
		start(env.startDirect())
		time.Sleep(time.Minute)
		runs.wantOrder(t, "a")
	})
}

// A service that scales to zero lives only for seconds.
func TestShortLivedProcessMakesUpForItsTicks(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var runs lateRuns
		start := func(p *process) {
			runs.schedule(p, lateJob{name: "b", times: "5 1 * * *"}, lateJob{name: "a", times: "0 1 * * *"})
		}
		goDown(env, start, 70*time.Minute)
		p := env.startDistant()
		start(p)
		time.Sleep(2 * time.Second)
		must(0, p.Close(t.Context()))
		runs.wantOrder(t, "a", "b")
	})
}

func TestRunKnowsTheFirstTickThatItStandsFor(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		midnight := time.Now().UTC()
		ticks := make(chan simba.Tick, 8)
		start := func(p *process) {
			must(p.Schedule("report", simba.Cron("0 1,2,5,9 * * *", "UTC"), func(ctx context.Context, _ *simba.Term) error {
				tick := simba.TickOf(ctx)
				if ticks <- tick; tick.Skipped > 0 && tick.Attempt == 1 {
					return fmt.Errorf("attempt %d fails", tick.Attempt)
				}
				return nil
			}, simba.Retry(2, time.Minute)))
		}
		goDown(env, start, 7*time.Hour)
		start(env.startDirect())
		start(env.startDirect())
		at := func(hour time.Duration) time.Time { return midnight.Add(hour * time.Hour) }
		for _, want := range []struct {
			simba.Tick
			isRequested bool
		}{
			{simba.Tick{First: at(1), Time: at(5), Skipped: 2, Attempt: 1}, false},
			{simba.Tick{First: at(1), Time: at(5), Skipped: 2, Attempt: 2}, false}, // on the other replica
			{simba.Tick{First: at(1), Time: at(5), Skipped: 2, Attempt: 1}, true},
			{simba.Tick{First: at(1), Time: at(5), Skipped: 2, Attempt: 2}, false},
			{simba.Tick{First: at(9), Time: at(9), Attempt: 1}, false},
		} {
			if want.isRequested {
				time.Sleep(time.Minute)
				must(env.operator().Run(t.Context(), "report", jobs.RunOptions{Tick: at(5)}))
			}
			if got := <-ticks; got != want.Tick {
				t.Errorf("got %+v, want %+v", got, want)
			}
		}
	})
}

// The operator finds the failure only after the next tick has had its run.
func TestRequestForAFailedLateRunRepeatsItsSpan(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		midnight := time.Now().UTC()
		at := func(hour time.Duration) time.Time { return midnight.Add(hour * time.Hour) }
		ticks := make(chan simba.Tick, 8)
		start := func(p *process) {
			must(p.Schedule("report", simba.Cron("0 1,2,5,9 * * *", "UTC"), func(ctx context.Context, _ *simba.Term) error {
				if ticks <- simba.TickOf(ctx); time.Now().Before(at(8)) {
					return errors.New("disk full")
				}
				return nil
			}))
		}
		goDown(env, start, 7*time.Hour)
		start(env.startDirect())
		<-ticks
		<-ticks
		time.Sleep(time.Minute)
		failed := must(env.operator().List(t.Context(), "report"))[0].FailedTick
		for tick, first := range map[time.Time]time.Time{failed: at(1), at(2): at(2)} {
			must(env.operator().Run(t.Context(), "report", jobs.RunOptions{Tick: tick}))
			if got := <-ticks; !got.First.Equal(first) || !got.Time.Equal(tick) {
				t.Errorf("the request for %v has got %+v, want the first tick %v", tick, got, first)
			}
			time.Sleep(time.Minute)
		}
	})
}
