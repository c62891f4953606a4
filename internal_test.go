package simba

import (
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

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testclock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/schedule"
	"github.com/simba-go/simba/session"
)

// A receiver that is too slow learns in place how many events it has missed.
func TestReceiverDropsEvents(t *testing.T) {
	var got []observe.Event
	blocked, unblock := make(chan struct{}), make(chan struct{})
	r := startReceiver(func(record observe.Record) {
		got = append(got, record.Event)
		if len(got) == 1 {
			close(blocked)
			<-unblock
		}
	})
	put := func(n int) {
		for range n {
			r.put(queuedEvent{time.Now(), &aboutClient, observe.SessionResumed{}})
		}
	}
	put(1)
	<-blocked // the queue is empty now
	put(maxQueuedEvents + 7)
	if n := r.dropped.Load(); n != 7 {
		t.Errorf("%d events were dropped, want 7", n)
	}
	close(unblock)
	for r.received.Load() < maxQueuedEvents+2 {
		time.Sleep(time.Millisecond)
	}
	put(1)
	r.close()
	<-r.done
	if len(got) != 1+maxQueuedEvents+1+1 || got[1+maxQueuedEvents] != (observe.Dropped{Count: 7}) {
		t.Errorf("%d events, and in place of the missing ones %+v", len(got), got[min(len(got)-1, 1+maxQueuedEvents)])
	}
}

// Each function that is subscribed while the client closes gets the last event.
func TestSubscribeDuringClose(t *testing.T) {
	for range 10_000 {
		e := newEvents(&options{logger: slog.New(slog.DiscardHandler)})
		var accepted, closed atomic.Int32
		var subscribers sync.WaitGroup
		for range 4 {
			subscribers.Go(func() {
				if e.subscribe(func(r observe.Record) {
					if r.Event == (observe.Closed{}) {
						closed.Add(1)
					}
				}) {
					accepted.Add(1)
				}
			})
		}
		e.close()
		subscribers.Wait()
		if accepted.Load() != closed.Load() {
			t.Fatalf("%d functions were subscribed, and %d got the last event", accepted.Load(), closed.Load())
		}
	}
}

// The log forgets the warnings about a partition when the client has left its group.
func TestWarningsAboutPartitionsAreForgotten(t *testing.T) {
	l := newEventLog(slog.New(slog.DiscardHandler))
	l.receive(observe.Record{Kind: observe.KindPartition, Group: "g", Event: observe.RequestsFailed{Name: "g:0"}})
	if l.warnings["g"] == nil {
		t.Fatalf("the log remembers %v", l.warnings)
	}
	l.receive(observe.Record{Event: nameUnused{serviceName{"g", true}}})
	if l.warnings["g"] != nil || l.warnings["g:0"] != nil {
		t.Errorf("the log still remembers %v", l.warnings)
	}
}

// lineHandler keeps each line of a log as "LEVEL|message|attributes".
type lineHandler struct {
	slog.Handler
	lines []string
}

func (*lineHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h *lineHandler) Handle(_ context.Context, r slog.Record) error {
	var attrs []string
	for a := range r.Attrs {
		attrs = append(attrs, a.String())
	}
	h.lines = append(h.lines, fmt.Sprintf("%v|%s|%s", r.Level, r.Message, strings.Join(attrs, " ")))
	return nil
}

// expect checks that the only new line has the level, the attributes and a part of the message of want.
func (h *lineHandler) expect(t *testing.T, after any, want string) {
	t.Helper()
	synctest.Wait()
	got := strings.Join(h.lines, "\n")
	h.lines = nil
	g, w := strings.Split(got, "|"), strings.Split(want, "|")
	if got != want && (len(g) != 3 || len(w) != 3 || g[0] != w[0] || !strings.Contains(g[1], w[1]) || g[2] != w[2]) {
		t.Errorf("after %T%+[1]v, the log has %q, want %q", after, got, want)
	}
}

// Each event has the line and the level of docs/events.md. A repeated warning comes once a minute,
// and the end of an incident once.
func TestLineOfEachEvent(t *testing.T) {
	const n, odd, epoch = "name=n token=7", 1234567 * time.Microsecond, "tick=1970-01-01 00:00:00 +0000 UTC"
	bad, secret := errors.New("bad"), errors.New("postgres://u:hunter2@db/x")
	panicked := &PanicError{Name: "n", What: "task", Value: "oh", Stack: []byte("here")}
	const oh = ` err=simba: task of "n" panicked: oh stack=here`
	crash := &actor.PanicError{Where: "x", Value: "oh", Stack: []byte("here")}
	election, lock := observe.Record{Kind: observe.KindElection}, observe.Record{Kind: observe.KindLock}
	seat, partition := observe.Record{Kind: observe.KindSeat, Group: "g"}, observe.Record{Kind: observe.KindPartition, Group: "g"}
	steps := []struct {
		event any // or a record that says what later events are about, or a duration that passes
		want  string
	}{
		{observe.SessionOpened{Session: "s", Remaining: time.Second}, "DEBUG|session opened|session=s remaining=1s"},
		{observe.SessionShortened{Session: "s", Asked: 3, Granted: 2, Interval: 1}, "WARN|less of a lease|session=s asked=3ns granted=2ns interval=1ns"},
		{observe.SessionSuspended{Session: "s", Err: bad}, "WARN|a renewal failed|session=s err=bad"},
		{observe.SessionResumed{Session: "s"}, "WARN|renewals succeed again|session=s"},
		{observe.SessionEnded{Session: "s", Reason: ReasonSessionExpired}, "WARN|session ended|session=s reason=SESSION_EXPIRED"},
		{observe.SessionOpened{Session: "s"}, "WARN|session opened|session=s remaining=0s"},
		{observe.SessionEnded{Session: "s", Reason: ReasonStopped}, "DEBUG|session closed|session=s"},
		{observe.SessionOpened{Session: "s"}, "DEBUG|session opened|session=s remaining=0s"},
		{observe.OpenFailed{Err: bad, Retry: time.Second}, "WARN|cannot open a session|err=bad retry=1s"},
		{observe.SessionOpened{Session: "s"}, "WARN|session opened|session=s remaining=0s"},
		{observe.GrantsWithheld{For: odd}, "WARN|grants no lease yet|for=1.235s"},
		{observe.EngineFailed{Err: bad}, "ERROR|reports an error|err=bad"},
		{observe.EngineFailed{Err: crash}, "ERROR|the engine panicked|err=" + crash.Error() + " stack=here"},
		{observe.Dropped{Count: 3}, "WARN|lines are missing|events=3"},
		{slowTakeover{bad}, "WARN|WithFastTakeover does not work|err=bad"},
		{deadSessionClosed{"s"}, "INFO|closed the session|session=s"},
		{receiverPanicked{1, 2}, "ERROR|function for events panicked|event=1 panic=2"},
		{observe.Renewed{}, ""}, {observe.Attempted{}, ""}, {observe.Released{}, ""},

		{observe.CallsResumed{Operation: observe.Acquire}, ""},
		{observe.CallFailed{Operation: observe.Acquire, Err: bad}, "WARN|cannot acquire|err=bad"},
		{observe.CallFailed{Operation: observe.Release, Err: bad}, "WARN|cannot release|err=bad"},
		{observe.CallFailed{Operation: observe.Watch, Err: bad}, "WARN|notifications|err=bad"},
		{observe.RequestsFailed{Err: bad}, "WARN|requests of operators|name= err=bad"},
		{observe.KeyForgotten{Name: "n"}, "WARN|forgotten an old key|name=n"},
		{observe.StoreWarning{Cause: "data", Text: "lost"}, "WARN|needs attention|cause=data detail=lost"},
		{observe.HolderExpired{Name: "n", Holder: "h"}, "WARN|without notice of a release|name=n holder=h"},
		{time.Minute - 1, ""},
		{observe.CallFailed{Operation: observe.Acquire}, ""}, {observe.CallFailed{Operation: observe.Acquire}, ""},
		{observe.KeyForgotten{Name: "m"}, ""}, {observe.StoreWarning{Cause: "data"}, ""}, {observe.HolderExpired{Name: "m"}, ""},
		{time.Nanosecond, ""},
		{observe.CallFailed{Operation: observe.Acquire, Err: bad}, "WARN|cannot acquire|err=bad suppressed=2"},
		{observe.CallFailed{Operation: observe.Release, Err: bad}, "WARN|cannot release|err=bad"},
		{observe.KeyForgotten{Name: "n"}, "WARN|forgotten an old key|name=n suppressed=1"},
		{observe.CallFailed{Operation: observe.Acquire}, ""},
		{observe.CallsResumed{Operation: observe.Acquire}, "WARN|succeed again|operation=acquire"},
		{observe.CallsResumed{Operation: observe.Acquire}, ""},
		{observe.CallsResumed{Operation: observe.ReadRequests}, "WARN|succeed again|operation=requests"},

		{lock, ""},
		{observe.Elected{Name: "n", Token: 7}, "DEBUG|: locked|" + n},
		{observe.Revoked{Name: "n", Token: 7, Reason: ReasonStopped}, "DEBUG|unlocked|" + n + " reason=STOPPED"},
		{observe.Revoked{Name: "n", Token: 7, Reason: ReasonTakenOver}, "WARN|unlocked|" + n + " reason=TAKEN_OVER"},

		{election, ""},
		{observe.Elected{Name: "n", Token: 7}, "INFO|elected|" + n},
		{observe.Revoked{Name: "n", Token: 7, Reason: ReasonSteppedDown}, "INFO|revoked|" + n + " reason=STEPPED_DOWN"},
		{observe.HandoverStarted{}, ""}, {observe.TaskStarted{}, ""}, {observe.RunStarted{}, ""},
		{observe.HandoverTimedOut{Name: "n", Token: 7}, "WARN|did not return|" + n},
		{observe.CallbackFailed{Name: "n", Token: 7, Err: panicked}, "ERROR|a callback panicked|" + n + oh},
		{observe.CallbackRefused{Name: "n", Token: 7, Err: bad}, "WARN|executor refused|" + n + " err=bad"},
		{observe.TaskEnded{Name: "n", Token: 7, Err: bad}, "DEBUG|a task returned|" + n + " err=bad"},
		{observe.TaskEnded{Name: "n", Token: 7, Err: panicked}, "ERROR|a task panicked|" + n + oh},
		{observe.TaskOverrunning{Name: "n", Token: 7}, "WARN|still runs|" + n},
		{taskFailed{"n", 7, bad}, "WARN|a task failed|" + n + " err=bad event=task_failed"}, {taskFailed{"n", 7, bad}, ""},
		{nameUsedTwice{serviceName{"n", false}}, "WARN|already has an election|name=n"},
		{nameUsedTwice{serviceName{"n", true}}, "WARN|already shares|name=n"},
		{nameUnused{serviceName{"n", false}}, ""},
		{taskFailed{"n", 7, bad}, "WARN|a task failed|" + n + " err=bad event=task_failed"},

		{observe.RunEnded{Name: "n", Token: 7, Err: bad, Stopped: true, Repeats: true}, "INFO|will be repeated|" + n + " took=0s"},
		{observe.RunEnded{Name: "n", Token: 7, Err: bad, Stopped: true, Took: odd}, "WARN|a handover stopped|" + n + " took=1.235s"},
		{observe.RunEnded{Name: "n", Token: 7}, "DEBUG|returned|" + n + " took=0s"},
		{observe.RunEnded{Name: "n", Token: 7, Err: bad}, "WARN|schedule failed|" + n + " err=bad"},
		{observe.RunEnded{Name: "m"}, "DEBUG|returned|name=m token=0 took=0s"},
		{observe.RunEnded{Name: "n", Token: 7}, "WARN|succeed again|" + n},
		{observe.RunEnded{Name: "n", Token: 7}, "DEBUG|returned|" + n + " took=0s"},
		{observe.RunEnded{Name: "n", Token: 7, Err: panicked}, "ERROR|schedule panicked|" + n + oh},
		{observe.RunEnded{Name: "n", Token: 7}, "WARN|succeed again|" + n},
		{observe.NoteFailed{Name: "n", Token: 7, Err: bad}, "WARN|its note|" + n + " err=bad"},
		{observe.RunEnded{Name: "n", Token: 7}, "WARN|succeed again|" + n},
		{observe.TickAhead{Name: "n", Token: 7, Ahead: odd}, "WARN|does not run until then|" + n + " ahead=1s"},
		{observe.TickAhead{Name: "n", Token: 7, Ahead: odd, Ignored: true}, "WARN|is ignored|" + n + " ahead=1s"},
		{observe.TicksSkipped{Name: "n", Token: 7, Ticks: 2}, "INFO|several ticks|" + n + " skipped=2"},
		{observe.RunInterrupted{Name: "n", Token: 7, Attempt: 2}, "WARN|was interrupted|" + n + " " + epoch + " attempt=2"},
		{observe.RetryPlanned{Name: "n", Token: 7, Attempt: 2, In: 1}, "INFO|will run again|" + n + " " + epoch + " attempt=2 in=1ns"},
		{observe.TickAbandoned{Name: "n", Token: 7, Attempts: 2, TooLate: true}, "ERROR|giving up|" + n + " " + epoch + " attempts=2 too_late=true"},
		{observe.TickLost{Name: "n", Token: 7}, "WARN|ended before a tick|" + n + " " + epoch},
		{observe.PausedTickSkipped{Name: "n", Token: 7}, "INFO|during a pause|" + n + " " + epoch},
		{observe.RunDraining{Name: "n", Token: 7, Limit: 1}, "INFO|waits for a run|" + n + " limit=1ns"},
		{observe.RunDraining{Name: "n", Token: 7}, "INFO|waits for a run|" + n + " limit=none"},
		{observe.RunOverdue{Name: "n", Token: 7, Took: odd}, "ERROR|ignores its timeout|" + n + " took=1.235s"},
		{observe.TickMissed{Name: "n", Token: 7, Late: odd}, "WARN|too late|" + n + " late=1.235s"},
		{observe.ScheduleChanged{Name: "n", Token: 7}, "INFO|have changed|" + n},
		{observe.ScheduleStalled{Name: "n", Token: 7}, "ERROR|no next tick|" + n},
		{observe.CronAmbiguous{Name: "n", When: "w", Reading: "r"}, "WARN|dialects|name=n schedule=w reading=r"},
		{observe.JobPaused{Name: "n", Token: 7, By: "a", Reason: "r"}, "INFO|has paused|" + n + " by=a reason=r"},
		{observe.JobResumed{Name: "n", Token: 7}, "INFO|pause of the job has ended|" + n},
		{observe.RunRequested{Name: "n", Token: 7, By: "a", Attempt: 2}, "INFO|starting a run|" + n + " by=a " + epoch + " attempt=2"},
		{observe.StepDownRequested{Name: "n", Token: 7, By: "a", Cooldown: 1}, "INFO|stepping down|" + n + " by=a for=1ns"},
		{observe.RequestsFailed{Name: "n", Err: bad}, "WARN|requests of operators|name=n err=bad"},
		{observe.RequestsFailed{Name: "m", Err: bad}, "WARN|requests of operators|name=m err=bad"},

		{seat, ""},
		{observe.Elected{Name: "n", Token: 7}, "INFO|joined the group|" + n + " group=g"},
		{observe.Revoked{Name: "n", Token: 7, Reason: ReasonStopped}, "INFO|left the group|" + n + " reason=STOPPED group=g"},
		{observe.GroupBlocked{Name: "n", Err: bad}, "WARN|do not run|name=n err=bad group=g"},
		{observe.GroupUnblocked{}, "WARN|can run again|group=g"}, {observe.GroupUnblocked{}, ""},
		{partition, ""},
		{observe.RequestsFailed{Name: "g:0", Err: bad}, "WARN|requests of operators|name=g:0 err=bad group=g"},
		{observe.RequestsFailed{Name: "g:1", Err: bad}, ""},
	}
	synctest.Test(t, func(t *testing.T) {
		log, about := &lineHandler{}, aboutClient
		e := newEvents(&options{logger: slog.New(log)})
		defer e.close()
		for _, step := range steps {
			switch event := step.event.(type) {
			case observe.Record:
				about = event
			case time.Duration:
				time.Sleep(event)
			default:
				e.sink(about)(event)
			}
			log.expect(t, step.event, step.want)
		}
		for _, event := range []any{observe.OpenFailed{Err: secret}, receiverPanicked{observe.OpenFailed{Err: secret}, secret.Error()}} {
			e.emit(&aboutClient, event)
		}
		if synctest.Wait(); len(log.lines) != 2 || strings.Contains(fmt.Sprint(log.lines), "hunter2") {
			t.Errorf("want two lines without the password: %q", log.lines)
		}
	})
}

// openInBubble opens a client in virtual time, with a log that is empty so far.
func openInBubble(t *testing.T, opts ...Option) (*Client, *lineHandler) {
	log, clock := &lineHandler{}, testclock.New(t)
	c, err := Open(t.Context(), memory.New(memory.WithClock(clock)), append(opts, WithClock(clock), WithLogger(slog.New(log)))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	synctest.Wait()
	log.lines = nil
	return c, log
}

// Only a panic of the session or the store closes the client. A failed watch is an outage, and no bug.
func TestErrorsOfTheEngine(t *testing.T) {
	watch := &backend.WatchError{Err: errors.New("bad")}
	for _, tt := range []struct {
		err    error
		closes bool
	}{
		{watch, false}, {watch.Err, false}, {&actor.PanicError{Where: "lock"}, false},
		{errors.Join(watch, &actor.PanicError{Where: "watch"}), false},
		{&actor.PanicError{Where: sessionActor}, true}, {&actor.PanicError{Where: storeActor}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := openInBubble(t)
			var got []observe.Event
			c.Subscribe(func(r observe.Record) { got = append(got, r.Event) })
			c.engineError(tt.err)
			synctest.Wait()
			var want observe.Event = observe.EngineFailed{Err: tt.err}
			if tt.err == watch {
				want = observe.CallFailed{Operation: observe.Watch, Err: watch.Err}
			}
			if len(got) == 0 || got[0] != want || (len(got) > 1) != tt.closes || slices.Contains(got, observe.Event(observe.Closed{})) != tt.closes {
				t.Errorf("after %v, the events are %+v", tt.err, got)
			}
		})
	}
}

// Close does not wait for an election or a lock whose actor has panicked.
func TestActorThatPanicsIsUnregistered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := openInBubble(t)
		bug := actor.BehaviorFunc(func(actor.Context, actor.Message) { panic("a bug") })
		e, l := &Election{client: c, done: make(chan struct{})}, &Locks{client: c, behavior: bug}
		for r, behavior := range map[resource]actor.Behavior{e: onExit{e.ended, bug}, l: (*lockActor)(l)} {
			c.register(r)
			c.system.Spawn("faulty", behavior).Tell(struct{}{})
		}
		synctest.Wait()
		if len(c.resources) > 0 {
			t.Errorf("the client still has %v", c.resources)
			clear(c.resources)
		}
	})
}

// Dropped counts for all receivers. The log has a panic in the last event, and nothing after it.
func TestReceiversUntilClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, log := openInBubble(t, WithEvents(func(r observe.Record) {
			if r.Event == (observe.Closed{}) {
				time.Sleep(receiverTimeout - 1)
				panic("late")
			}
		}))
		c.events.logs.dropped.Add(1)
		(*c.events.receivers.Load())[0].dropped.Add(2)
		if n := c.SessionSnapshot().Dropped; n != 3 {
			t.Errorf("%d events were dropped, want 3", n)
		}
		c.Close(t.Context())
		if last := log.lines[len(log.lines)-1]; !strings.HasSuffix(last, "panic=late") {
			t.Errorf("the last line is %q, want the panic in the last event", last)
		}
		for range 3 {
			c.events.emit(&aboutClient, observe.SessionResumed{})
		}
		if n := len(c.events.logs.queue); n > 0 {
			t.Errorf("%d events wait for a log that has ended", n)
		}
	})
}

// Elections, groups, locks and checkpoints that have ended leave nothing in the client or its log.
func TestEndedNamesAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, log := openInBubble(t)
		ctx, bad := t.Context(), errors.New("bad")
		fails := func(ctx context.Context, t *Term) error { return errors.Join(t.SaveCheckpoint(ctx, nil), bad) }
		run := func() *Election {
			e, _ := c.Run("n", fails, OnFailure(Hold))
			time.Sleep(time.Second)
			return e
		}
		first, second := run(), run()
		first.Stop(ctx)
		third := run() // its warning is a repetition, because the name has been in use all the time
		third.Stop(ctx)
		if synctest.Wait(); c.events.log.warnings["n"] == nil || len(c.Snapshot().Elections) != 1 {
			t.Errorf("the second election is forgotten: %+v", c.Snapshot().Elections)
		}
		second.Stop(ctx)
		g, _ := c.Share("g", 1, func(ctx context.Context, _ int, t *Term) error { return fails(ctx, t) })
		time.Sleep(DefaultLease)
		g.Leave(ctx)
		c.Lead(ctx, "lead", fails)
		c.WithLock(ctx, "lock", fails)
		c.Semaphore("pool", 1).WithPermit(ctx, func(context.Context, int, *Term) error { return nil })
		c.Once(ctx, "once", "key", fails)
		time.Sleep(DefaultLease)
		synctest.Wait()
		checkpoints := 0
		for range c.checkpoints.Range {
			checkpoints++
		}
		s := c.services
		left := []int{len(c.resources), len(s.all), len(s.uses), len(s.latest), len(c.members.all), len(c.keys), len(c.locks), checkpoints, len(c.events.log.warnings) - 1}
		if slices.Max(left) > 0 || strings.Count(fmt.Sprint(log.lines), "already") != 1 {
			t.Errorf("the sizes are %v, and the log is %q", left, log.lines)
		}
	})
}

// Stop and Leave return a moment before the name is removed. A new use in that moment is not a second one.
func TestNameOfAStoppedServiceIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := openInBubble(t)
		e, _ := c.Elect("n", Listener{})
		g, _ := c.Share("n", 1, func(context.Context, int, *Term) error { return nil })
		for _, stopped := range []bool{false, true} {
			var s services
			for _, r := range []resource{e, g} {
				_, first := s.add(r)
				if _, second := s.add(r); first || second == stopped {
					t.Errorf("%T, stopped: %v; the uses count as repeated: %v, %v", r, stopped, first, second)
				}
			}
			e.Stop(t.Context())
			g.Leave(t.Context())
		}
	})
}

func TestDerivedParameters(t *testing.T) {
	const ms = time.Millisecond
	for name, value := range map[string]string{"SIMBA_LEASE": "9s", "SIMBA_RENEW_INTERVAL": "2s", "SIMBA_MARGIN": "3ms", "SIMBA_DRIFT": "0.25"} {
		t.Setenv(name, value)
	}
	params := func(lease, renew, jitter, backoff, margin, resend time.Duration, drift float64) session.Params {
		return session.Params{Lease: lease, RenewInterval: renew, RetryJitter: jitter, MinBackoff: backoff, Margin: margin, ResendAfter: resend, Drift: drift}
	}
	for want, opts := range map[session.Params][]Option{
		params(15000*ms, 5000*ms, 2500*ms, 100*ms, 50*ms, 0, 0.01):     {WithLabel(strings.Repeat("x", 256))},
		params(6000*ms, 2000*ms, 1000*ms, 100*ms, 50*ms, 500*ms, 0.01): {WithLease(6000 * ms), WithRenewalResend(500 * ms), WithLabel("x")},
		params(15000*ms, ms, ms/2, ms, 50*ms, 0, 0.01):                 {WithRenewInterval(ms)},
		params(15000*ms, 5000*ms, 0, ms, 0, 0, 0):                      {WithRetryJitter(0), WithMinBackoff(ms), WithMargin(0), WithDrift(0)},
		params(9000*ms, 2000*ms, 1000*ms, 100*ms, 3*ms, 0, 0.25):       {WithEnvironment(), WithMargin(0)},
	} {
		if _, got, broken := readOptions(opts); got != want || len(broken) > 0 {
			t.Errorf("got %+v and %v, want %+v", got, broken, want)
		}
	}
}

// The queue gives the memory of a burst back.
func TestReceiverShrinksItsQueue(t *testing.T) {
	r := &receiver{queue: make([]queuedEvent, 1)}
	if r.next(make([]queuedEvent, 0, maxQueuedEvents)); cap(r.queue) > 0 {
		t.Errorf("the queue keeps room for %d events", cap(r.queue))
	}
}

// A function does not start if the client has begun to close after its lock was granted.
func TestCloseBetweenLockAndFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := openInBubble(t)
		if c.liveness != nil {
			t.Error("the client has a file without WithFastTakeover")
		}
		err := c.runLocked(t.Context(), "n", func(context.Context, *Term) error { return errors.New("it has run") }, func() (*Lock, error) {
			defer c.startClosing()
			return c.Lock(t.Context(), "n")
		})
		if err != ErrClosed {
			t.Errorf("got %v, want ErrClosed", err)
		}
	})
}

func TestSnapshotOfAStalledSchedule(t *testing.T) {
	var s Schedule
	s.progress.Store(&schedule.Progress{Stalled: true})
	snap := ScheduleSnapshot{LastErr: errors.New("of an earlier run")}
	if s.addProgress(&snap); snap.LastErr != errNoNextTick {
		t.Errorf("the error is %v", snap.LastErr)
	}
}
