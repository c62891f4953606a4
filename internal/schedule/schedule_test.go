package schedule_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// harness runs a schedule in virtual time. It takes the place of the election and the host.
type harness struct {
	t            *testing.T
	world        *sim.World
	node         *sim.Node
	ref          actor.Ref
	view         atomic.Pointer[schedule.Snapshot]
	wallOffset   time.Duration // by which the wall clock is ahead of noon plus the time since startedAt
	startedAt    actor.Instant
	runTakes     time.Duration // duration of a run
	cleanupTakes time.Duration // time that a run takes to return once it is cancelled
	runErr       error         // result of a run
	token        uint64
	term         *term.Term

	host     actor.Ref
	running  int // number of the current run, 0 if there is none
	runs     int
	starts   []time.Duration // start times of runs, since startedAt
	exits    []error         // errors of the TaskExited messages to the election
	answers  []any           // other messages to the election
	events   []observe.Event
	told     schedule.Snapshot // what the events tell
	reported []error
}

func newHarness(t *testing.T, w schedule.When, delay, jitter time.Duration) *harness {
	return newHarnessWithStore(t, w, schedule.Options{Delay: delay, Jitter: jitter}, nil)
}

func newHarnessWithStore(t *testing.T, w schedule.When, o schedule.Options, notes actor.Behavior) *harness {
	plan, err := schedule.NewPlan("report", w, o)
	if err != nil {
		t.Fatal(err)
	}
	h := &harness{t: t, world: sim.NewWorld(sim.Random(1))}
	h.world.OnReport = func(_ actor.Ref, err error) { h.reported = append(h.reported, err) }
	h.node = h.world.NewNode("n", testclock.Origin(t), 1)
	h.host = h.node.Spawn("host", actor.BehaviorFunc(h.receiveHost))
	h.startedAt = h.node.Now()
	var store actor.Ref
	if notes != nil {
		store = h.node.Spawn("notes", notestore.NewBatcher(notestore.BatcherConfig{
			Store: h.node.Spawn("store", notes), Timeout: 3 * second, Sink: observe.Discard,
			Session: func() *session.Snapshot { return &session.Snapshot{} },
		}))
	}
	config := h.config(plan)
	config.Store = store
	h.ref = h.node.Spawn("schedule", schedule.New(config))
	h.world.OnStep(h.checkSnapshot)
	return h
}

// config returns a schedule on a store with basic notes, in a process that has no other schedule.
func (h *harness) config(plan *schedule.Plan) schedule.Config {
	return alone(schedule.Config{
		Name: "report", Plan: plan, Host: h.host, Wall: h.wallClock, Sink: h.record,
		View: &h.view, Progress: new(atomic.Pointer[schedule.Progress]),
		Session: h.node.Spawn("session", grantingLocks(h.node)), Timeout: 3 * second, MinBackoff: second,
		ExtendedNotes: func() bool { return false },
		Loss:          func() session.Loss { return session.Loss{} },
	})
}

// alone adds what the schedules of a process share.
func alone(c schedule.Config) schedule.Config {
	c.Reporters, c.LastOutage = new(atomic.Int64), new(atomic.Int64)
	c.Budget, c.Backlog = new(schedule.Budget), new(schedule.Backlog)
	c.LockSink, c.IsClosing = observe.Discard, func() bool { return false }
	return c
}

// grantingLocks returns a session that wins each lease immediately.
func grantingLocks(clock actor.Clock) actor.Behavior {
	owners := map[string]actor.Ref{}
	return actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		switch m := msg.(type) {
		case *actor.Request:
			if join, ok := m.Message.(session.Join); ok {
				owners[join.Names[0]] = join.Owner
				ctx.Send(m, session.Done{})
			}
		case session.Contend:
			won := term.New(m.Name, "s", 1, term.NewDeadline(clock, actor.MaxInstant))
			ctx.Send(owners[m.Name], session.Won{Terms: []*term.Term{won}})
		}
	})
}

func (h *harness) record(e observe.Event) {
	h.events = append(h.events, e)
	switch e := e.(type) {
	case observe.RunStarted:
		h.told.Runs++
		h.told.Last = h.node.Now()
	case observe.TicksSkipped:
		h.told.Skipped += e.Ticks
	case observe.RunEnded:
		if h.told.Took = e.Took; e.Err != nil {
			h.told.Failed++
			h.told.LastErr = e.Err
		}
	case observe.NoteFailed:
		h.told.LastErr = e.Err
	}
}

// checkSnapshot checks after each message that the snapshot agrees with the events, and shows the next run only while one is due.
func (h *harness) checkSnapshot() {
	v, want := *h.view.Load(), h.told
	if want.State = v.State; v.State == schedule.Waiting || v.State == schedule.Noting {
		want.Next = v.Next
	}
	if v != want {
		h.world.Fail(fmt.Errorf("the snapshot is %+v, want %+v", v, want))
		h.t.Error(h.world.Err())
	}
}

var noon = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

func (h *harness) wallClock() schedule.Moment {
	return schedule.Moment(noon.Add(h.node.Now().Sub(h.startedAt) + h.wallOffset).UnixNano())
}

type (
	runReturned struct {
		number  int
		replyTo actor.Ref
		term    *term.Term
	}
	// election side
	electionRef struct{ h *harness }
)

// receiveHost handles the messages to the host.
func (h *harness) receiveHost(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case election.StartTask:
		if h.running != 0 {
			h.t.Error("two runs overlap")
		}
		if !m.Term.Valid() {
			h.t.Error("a run starts under a term that is not valid")
		}
		h.runs++
		h.running = h.runs
		h.starts = append(h.starts, ctx.Now().Sub(h.startedAt))
		ctx.After(h.runTakes, runReturned{h.runs, m.ReplyTo, m.Term})
	case election.CancelTask:
		if h.running != 0 && m.Term == h.term {
			ctx.After(h.cleanupTakes, runReturned{h.running, h.ref, m.Term})
		}
	case runReturned:
		if m.number == h.running {
			h.running = 0
			ctx.Send(m.replyTo, election.TaskExited{Term: m.term, Err: h.runErr})
		}
	case election.RunElected:
		ctx.Send(m.ReplyTo, election.CallbackDone{Term: m.Term})
	case election.RunRevoked:
		ctx.Send(m.ReplyTo, election.CallbackDone{Term: m.Term})
	}
}

// Tell handles the messages to the election.
func (e electionRef) Tell(msg actor.Message) {
	h := e.h
	if m, ok := msg.(election.TaskExited); ok {
		if h.running != 0 {
			h.t.Error("the schedule reports that the task has exited, but a run has not returned")
		}
		if m.Term != h.term {
			h.t.Errorf("the schedule reports the exit of a task under another term: %v", m.Term)
		}
		h.exits = append(h.exits, m.Err)
		return
	}
	h.answers = append(h.answers, msg)
}

func (electionRef) String() string { return "election" }

// lead begins a term that is valid for the given time.
func (h *harness) lead(lasts time.Duration) {
	h.token++
	h.term = term.New("report", "s", h.token, term.NewDeadline(h.node, h.node.Now().Add(lasts)))
	h.ref.Tell(election.StartTask{ReplyTo: electionRef{h}, Term: h.term})
	h.world.RunFor(0)
}

func (h *harness) cancel(reason term.Reason) {
	h.ref.Tell(election.CancelTask{Term: h.term, Reason: reason})
	h.world.RunFor(0)
}

func (h *harness) sleep(d time.Duration) { h.world.RunFor(d) }

func (h *harness) wantStarts(want ...time.Duration) {
	h.t.Helper()
	if !slices.Equal(h.starts, want) {
		h.t.Errorf("got runs at %v, want %v", h.starts, want)
	}
}

// wantRunsInNextTerm checks that the last term has left nothing behind that stops the schedule: the next one has several runs.
func (h *harness) wantRunsInNextTerm(interval time.Duration) {
	h.t.Helper()
	before := len(h.starts)
	h.lead(100 * time.Hour)
	h.sleep(4 * interval)
	if n := len(h.starts) - before; n < 3 {
		h.t.Errorf("the next term has %d runs in %v, want one each %v", n, 4*interval, interval)
	}
}

func (h *harness) wantState(want schedule.State) {
	h.t.Helper()
	if got := h.view.Load().State; got != want {
		h.t.Errorf("got state %v, want %v", got, want)
	}
}

func (h *harness) wantExits(n int) {
	h.t.Helper()
	if len(h.exits) != n {
		h.t.Errorf("got %d TaskExited messages, want %d", len(h.exits), n)
	}
}

// wantNoReports fails the test if the schedule has reported an error.
func (h *harness) wantNoReports() {
	h.t.Helper()
	if len(h.reported) > 0 {
		h.t.Errorf("reported: %v", errors.Join(h.reported...))
	}
}

const (
	second = time.Second
	minute = time.Minute
)

func TestEvery(t *testing.T) {
	h := newHarness(t, schedule.Every(30*second), 0, 0)
	h.runTakes = 5 * second
	h.sleep(minute)
	h.wantStarts()
	h.lead(time.Hour)
	h.wantState(schedule.Running)
	h.sleep(2 * minute)
	h.wantStarts(60*second, 95*second, 130*second, 165*second) // 30 s after the end of the last run
	h.wantState(schedule.Waiting)
	if v := h.view.Load(); v.Runs != 4 || v.Took != 5*second || v.Next != h.startedAt.Add(200*second) || v.Last != h.startedAt.Add(165*second) {
		t.Errorf("unexpected snapshot: %+v", v)
	}
	h.wantNoReports()
}

func TestInitialDelay(t *testing.T) {
	h := newHarness(t, schedule.Every(30*second), 20*second, 0)
	h.lead(time.Hour)
	h.sleep(51 * second)
	h.wantStarts(20*second, 50*second)
	h.cancel(term.SteppedDown)
	h.lead(time.Hour) // each term has an initial delay
	h.sleep(21 * second)
	h.wantStarts(20*second, 50*second, 71*second)
	h.wantNoReports()
}

// TestRate: ticks keep their phase, and one run replaces the ticks that pass during a run.
func TestRate(t *testing.T) {
	h := newHarness(t, schedule.Rate(10*second), 0, 0)
	h.runTakes = 3 * second
	h.lead(time.Hour)
	h.sleep(21 * second)
	h.wantStarts(0, 10*second, 20*second)
	h.runTakes = 36 * second // from 30 s to 66 s, so the ticks at 40, 50 and 60 s pass
	h.sleep(20 * second)
	h.runTakes = 1 * second
	h.sleep(32 * second)
	h.wantStarts(0, 10*second, 20*second, 30*second, 66*second, 70*second)
	if v := h.view.Load(); v.Skipped != 2 {
		t.Errorf("%d ticks were skipped, want 2", v.Skipped)
	}
	if !slices.Contains(h.events, observe.Event(observe.TicksSkipped{Name: "report", Token: 1, Ticks: 2})) {
		t.Errorf("unexpected events: %v", h.events)
	}
	h.wantNoReports()
}

// TestJitter: each run has a random delay after its tick, and ticks keep their phase.
func TestJitter(t *testing.T) {
	h := newHarness(t, schedule.Rate(10*second), 0, 4*second)
	h.lead(time.Hour)
	h.sleep(10 * minute)
	if len(h.starts) < 59 {
		t.Fatalf("got %d runs, want at least 59", len(h.starts))
	}
	different := make(map[time.Duration]bool)
	for i, at := range h.starts {
		late := at - time.Duration(i)*10*second
		if late < 0 || late >= 4*second {
			t.Errorf("run %d starts %v after its tick, want less than 4s", i, late)
		}
		different[late] = true
	}
	if len(different) < 50 {
		t.Errorf("got %d different delays, want at least 50", len(different))
	}
	h.wantNoReports()
}

func TestCron(t *testing.T) {
	h := newHarness(t, schedule.Cron("*/10 * * * *", "UTC"), 0, 0)
	h.sleep(minute)
	h.lead(2 * time.Hour)
	h.wantState(schedule.Waiting)
	h.sleep(30 * minute)
	h.wantStarts(10*minute, 20*minute, 30*minute)
	if v := h.view.Load(); v.Next != h.startedAt.Add(40*minute) {
		t.Errorf("the next run is at %v, want 40m", v.Next.Sub(h.startedAt))
	}
	h.wantNoReports()
}

// TestCronInLaterTerm: a leader does not make up the ticks between two of its terms, which other leaders may have run.
func TestCronInLaterTerm(t *testing.T) {
	h := newHarness(t, schedule.Cron("*/10 * * * *", "UTC"), 0, 0)
	h.sleep(minute)
	h.lead(2 * time.Hour)
	h.sleep(14 * minute)
	h.cancel(term.SteppedDown)
	h.sleep(20 * minute)
	h.lead(2 * time.Hour)
	h.sleep(10 * minute)
	h.wantStarts(10*minute, 40*minute)
	h.wantNoReports()
}

// TestCronTicksDuringRun: one run replaces the ticks that pass during a run.
func TestCronTicksDuringRun(t *testing.T) {
	h := newHarness(t, schedule.Cron("*/10 * * * *", "UTC"), 0, 0)
	h.runTakes = 35 * minute
	h.lead(100 * time.Hour) // the term begins at a tick
	h.sleep(34 * minute)
	h.wantStarts(0)
	h.runTakes = minute
	h.sleep(11 * minute)
	h.wantStarts(0, 35*minute, 40*minute) // the run at 35 min replaces those at 10, 20 and 30
	if v := h.view.Load(); v.Skipped != 2 {
		t.Errorf("%d ticks were skipped, want 2", v.Skipped)
	}
	h.wantNoReports()
}

// TestCronWhenClocksChange: a line for 02:30 in Berlin has one tick a day, also if the leader changes
// until the leader changes times of 02:30 in an autumn night.
func TestCronWhenClocksChange(t *testing.T) {
	testtier.NoRace(t)
	for _, tt := range []struct {
		what  string
		begin time.Time
		want  []time.Duration // after that
	}{
		{"spring", time.Date(2026, 3, 28, 1, 0, 0, 0, time.UTC), []time.Duration{
			30 * minute,              // 02:30 +01:00
			24 * time.Hour,           // 03:00 +02:00, at the end of the gap
			47*time.Hour + 30*minute, // 02:30 +02:00
		}},
		{"autumn", time.Date(2026, 10, 24, 0, 0, 0, 0, time.UTC), []time.Duration{
			30 * minute,              // 02:30 +02:00
			24*time.Hour + 30*minute, // 02:30 +02:00, and not an hour later
			49*time.Hour + 30*minute, // 02:30 +01:00
		}},
	} {
		for _, durable := range []bool{false, true} {
			s := &fakeStore{}
			h := newHarnessWithStore(t, schedule.Cron("30 2 * * *", "Europe/Berlin"), schedule.Options{Durable: durable}, s)
			s.h = h
			h.wallOffset = tt.begin.Sub(noon)
			h.lead(100 * time.Hour)
			h.sleep(25 * time.Hour) // until the leader changes
			h.cancel(term.SteppedDown)
			h.lead(100 * time.Hour)
			h.sleep(25 * time.Hour)
			h.wantStarts(tt.want...)
			h.wantNoReports()
		}
	}
}

// TestCronWithJitter: the delay is drawn once for each tick, although the schedule checks the clock often.
func TestCronWithJitter(t *testing.T) {
	h := newHarness(t, schedule.Cron("0 * * * *", "UTC"), 0, 20*minute)
	h.lead(100 * time.Hour)
	h.sleep(50*time.Hour + 30*minute)
	if len(h.starts) != 51 {
		t.Errorf("got %d runs, want 51", len(h.starts))
	}
	var late time.Duration
	for i, at := range h.starts {
		late += at - time.Duration(i)*time.Hour
	}
	if mean := late / time.Duration(len(h.starts)); mean < 7*minute || mean > 13*minute {
		t.Errorf("runs start %v late on average, want 7m to 13m", mean)
	}
	h.wantNoReports()
}

// TestCronWhenWallClockIsSet: the schedule notices a change of the wall clock at its next check.
func TestCronWhenWallClockIsSet(t *testing.T) {
	h := newHarness(t, schedule.Cron("0 * * * *", "UTC"), 0, 0)
	h.lead(100 * time.Hour)
	h.sleep(10 * minute)
	h.wallOffset = 55 * minute // 13:05, past the tick at 13:00
	h.sleep(minute)
	nextCheck := (10 * minute).Truncate(schedule.MaxSleep) + schedule.MaxSleep
	h.wantStarts(0, nextCheck)
	h.wallOffset = 0 // 12:11 again; the tick at 13:00 has had its run
	h.sleep(2*time.Hour - 11*minute)
	h.wantStarts(0, nextCheck, 2*time.Hour)
	h.wallOffset = -10 * time.Hour // 04:00: more than the limit, so ticks are repeated
	h.sleep(61 * minute)
	h.wantStarts(0, nextCheck, 2*time.Hour, 3*time.Hour)
	h.wallOffset = 0
	h.sleep(minute) // 15:02; one run replaces the ticks since 06:00
	if n := len(h.starts); n != 5 {
		t.Errorf("got %d runs at %v, want 5", n, h.starts)
	}
	if v := h.view.Load(); v.Skipped != 9 {
		t.Errorf("%d ticks were skipped, want 9", v.Skipped)
	}
	h.wantNoReports()
}

// TestSuspendedMachine: timers do not count suspended time. After the machine wakes, one run replaces the
// ticks that have passed.
func TestSuspendedMachine(t *testing.T) {
	for _, tt := range []struct {
		when    schedule.When
		skipped int
	}{{schedule.Every(10 * minute), 0}, {schedule.Rate(10 * minute), 11}, {schedule.Cron("*/10 * * * *", "UTC"), 11}} {
		h := newHarness(t, tt.when, 0, 0)
		h.lead(100 * time.Hour)
		h.sleep(minute)
		h.node.Suspend()
		h.sleep(2 * time.Hour)
		h.node.Wake()
		h.sleep(schedule.MaxSleep)
		if v := h.view.Load(); len(h.starts) != 2 || v.Skipped != tt.skipped {
			t.Errorf("%v: got runs at %v and %d skipped ticks", tt.when, h.starts, v.Skipped)
		}
		h.wantNoReports()
	}
}

// TestFailedRun: a failed run is reported, and does not stop later runs.
func TestFailedRun(t *testing.T) {
	h := newHarness(t, schedule.Rate(10*second), 0, 0)
	h.runErr = errors.New("no paper")
	h.lead(time.Hour)
	h.sleep(10 * second)
	h.runErr = nil
	h.sleep(10 * second)
	h.wantStarts(0, 10*second, 20*second)
	if v := h.view.Load(); v.Failed != 2 || v.Runs != 3 || v.LastErr == nil || v.LastErr.Error() != "no paper" {
		t.Errorf("unexpected snapshot: %+v", v)
	}
	if e, ok := h.events[1].(observe.RunEnded); !ok || e.Err == nil {
		t.Errorf("unexpected events: %v", h.events)
	}
	h.wantNoReports()
}

// TestCancelWhileWaiting (R32): the task exits at once if no run is in progress.
func TestCancelWhileWaiting(t *testing.T) {
	for _, when := range []schedule.When{schedule.Every(10 * second), schedule.Rate(10 * second), schedule.Cron("* * * * *", "UTC")} {
		h := newHarness(t, when, 0, 0)
		h.lead(time.Hour)
		h.sleep(5 * second)
		n := len(h.starts)
		h.cancel(term.SteppedDown)
		h.wantState(schedule.Idle)
		h.wantExits(1)
		h.sleep(10 * minute)
		if len(h.starts) != n {
			t.Errorf("%v: a run started after the cancellation", when)
		}
		h.wantNoReports()
	}
}

// TestCancelDuringRun (R32): the task exits when the run has returned.
func TestCancelDuringRun(t *testing.T) {
	h := newHarness(t, schedule.Rate(10*second), 0, 0)
	h.runTakes, h.cleanupTakes = minute, 7*second
	h.lead(time.Hour)
	h.sleep(5 * second)
	h.cancel(term.Stopped)
	h.wantState(schedule.Leaving)
	h.cancel(term.TakenOver) // the term is lost during the handover
	h.wantState(schedule.Leaving)
	h.sleep(6 * second)
	h.wantExits(0)
	h.sleep(second)
	h.wantExits(1)
	h.wantState(schedule.Idle)
	h.runTakes = second
	h.lead(time.Hour)
	h.sleep(5 * second)
	h.wantStarts(0, 12*second)
	h.wantNoReports()
}

// TestNoRunAfterDeadline: no run starts after the deadline of the term, also if the election has not
// cancelled the task yet.
func TestNoRunAfterDeadline(t *testing.T) {
	for _, when := range []schedule.When{schedule.Every(10 * second), schedule.Rate(10 * second), schedule.Cron("* * * * *", "UTC")} {
		h := newHarness(t, when, 0, 0)
		h.lead(5 * second)
		h.sleep(10 * minute)
		if len(h.starts) != 1 {
			t.Errorf("%v: got runs at %v, want one", when, h.starts)
		}
		h.wantState(schedule.Waiting)
		h.cancel(term.DeadlinePassed)
		h.wantExits(1)
		h.lead(time.Hour)
		h.sleep(minute)
		if len(h.starts) < 2 {
			t.Errorf("%v: no run in the next term", when)
		}
		h.wantNoReports()
	}
}

// TestStaleMessagesAreIgnored: messages of another term, earlier timers and unknown messages have no
// effect.
func TestStaleMessagesAreIgnored(t *testing.T) {
	h := newHarness(t, schedule.Every(10*second), 0, 0)
	h.runTakes = second
	other := term.New("report", "s", 99, term.NewDeadline(h.node, actor.MaxInstant))
	sendStale := func() {
		for _, msg := range []actor.Message{
			election.CancelTask{Term: other, Reason: term.Stopped}, election.TaskExited{Term: other}, "unknown",
		} {
			h.ref.Tell(msg)
		}
		for _, msg := range schedule.StaleMessages() {
			h.ref.Tell(msg)
		}
		h.world.RunFor(0)
	}
	sendStale()
	h.lead(time.Hour)
	sendStale()
	h.sleep(2 * second)
	sendStale()
	h.cancel(term.Stopped)
	sendStale()
	h.wantExits(1)
	h.wantStarts(0)
	h.wantNoReports()
}

// TestCallbacksAreForwarded to the host, and the host answers the election.
func TestCallbacksAreForwarded(t *testing.T) {
	h := newHarness(t, schedule.Every(10*second), 0, 0)
	tm := term.New("report", "s", 1, term.NewDeadline(h.node, actor.MaxInstant))
	h.ref.Tell(election.RunElected{ReplyTo: electionRef{h}, Term: tm})
	h.ref.Tell(election.RunRevoked{ReplyTo: electionRef{h}, Term: tm, Reason: term.Stopped})
	h.sleep(second)
	if want := []any{election.CallbackDone{Term: tm}, election.CallbackDone{Term: tm}}; !slices.Equal(h.answers, want) {
		t.Errorf("unexpected answers: %v", h.answers)
	}
	h.wantNoReports()
}

// TestSecondTask: a second task at the same time would be a bug in the election. The schedule reports it.
func TestSecondTask(t *testing.T) {
	h := newHarness(t, schedule.Every(10*second), 0, 0)
	h.lead(time.Hour)
	h.lead(time.Hour)
	if len(h.reported) != 1 || !strings.Contains(h.reported[0].Error(), "machine schedule has no event lead") {
		t.Errorf("reported: %v", h.reported)
	}
}

// TestWallClockThatPanics: the panic is reported, and the schedule reads the clock again later.
func TestWallClockThatPanics(t *testing.T) {
	h := newHarness(t, schedule.Cron("* * * * *", "UTC"), 0, 0)
	h.startedAt = h.startedAt.Add(schedule.MaxSleep - minute) // the next check falls on a tick
	broken := true
	plan, _ := schedule.NewPlan("report", schedule.Cron("* * * * *", "UTC"), schedule.Options{})
	config := h.config(plan)
	config.Wall = func() schedule.Moment {
		if broken {
			panic("no clock")
		}
		return h.wallClock()
	}
	h.ref = h.node.Spawn("another", schedule.New(config))
	h.lead(time.Hour)
	h.sleep(second)
	broken = false
	var p *actor.PanicError
	if len(h.reported) != 1 || !errors.As(h.reported[0], &p) {
		t.Errorf("reported: %v", h.reported)
	}
	h.sleep(schedule.MaxSleep + minute)
	h.wantStarts(minute, 2*minute)
}

// TestAbort shuts the actor system down too early. A waiting schedule reports that its task has exited. A
// schedule with a run cancels the run and reports nothing.
func TestAbort(t *testing.T) {
	h := newHarness(t, schedule.Every(10*second), 0, 0)
	h.lead(time.Hour)
	h.sleep(second)
	h.node.Stop(h.ref)
	h.sleep(second)
	if len(h.exits) != 1 || h.exits[0] != error(schedule.ErrAborted) {
		t.Errorf("unexpected exits: %v", h.exits)
	}

	h = newHarness(t, schedule.Every(10*second), 0, 0)
	h.runTakes = minute
	h.lead(time.Hour)
	h.sleep(second)
	h.node.Stop(h.ref)
	h.sleep(second)
	h.wantExits(0)
	if h.running != 0 {
		t.Error("the run was not cancelled")
	}

	h = newHarness(t, schedule.Every(10*second), 0, 0)
	h.node.Stop(h.ref)
	h.sleep(second)
	h.wantExits(0)
}

// TestCancelWithoutTask: the host gets a cancellation before and after the task, because it ends OnElected.
func TestCancelWithoutTask(t *testing.T) {
	h := newHarness(t, schedule.Every(second), 0, 0)
	plan, _ := schedule.NewPlan("report", schedule.Every(second), schedule.Options{Delay: minute})
	config := h.config(plan)
	config.Host, config.View = electionRef{h}, new(atomic.Pointer[schedule.Snapshot])
	h.ref = h.node.Spawn("another", schedule.New(config))
	h.term = term.New("report", "s", 99, term.NewDeadline(h.node, actor.MaxInstant))
	h.cancel(term.Stopped)
	h.lead(time.Hour)
	h.cancel(term.Stopped) // ends the task
	h.cancel(term.TakenOver)
	if len(h.answers) != 2 {
		t.Errorf("the host got %v, want two cancellations", h.answers)
	}
	h.wantNoReports()
}
