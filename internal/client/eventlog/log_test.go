package eventlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/schedule/scheduleset"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// The log forgets the warnings about a partition when the client has left its group.
func TestWarningsAboutPartitionsAreForgotten(t *testing.T) {
	l := newEventLog(slog.New(slog.DiscardHandler), nil)
	l.receive(observe.Record{Time: time.Now(), Kind: observe.KindPartition, Group: "g", Event: observe.RequestsFailed{Name: "g:0"}})
	l.writeHeldCalls()
	if l.warnings["g"] == nil {
		t.Fatalf("the log remembers %v", l.warnings)
	}
	l.receive(observe.Record{Event: NameUnused{"g", true}})
	if l.warnings["g"] != nil || l.warnings["g:0"] != nil {
		t.Errorf("the log still remembers %v", l.warnings)
	}
}

func TestLogAdvisesMigrateNewOnlyWithoutALoss(t *testing.T) {
	for _, afterLoss := range []bool{false, true} {
		var h lineHandler
		newEventLog(slog.New(&h), nil).receive(observe.Record{Event: observe.GrantsWithheld{AfterLoss: afterLoss}})
		if len(h.lines) != 1 || strings.Contains(h.lines[0], "migrate --new") == afterLoss {
			t.Errorf("with a loss: %t, the log has %q", afterLoss, h.lines)
		}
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

// Each event has the line and the level of docs/alerts.md. A repeated warning comes once a minute,
// and the end of an incident once.
func TestLineOfEachEvent(t *testing.T) {
	const n, odd, epoch = "name=n token=7", 1234567 * time.Microsecond, "tick=1970-01-01 00:00:00 +0000 UTC"
	bad, secret := errors.New("bad"), errors.New("postgres://u:hunter2@db/x")
	panicked := &task.PanicError{Name: "n", What: "task", Value: "oh", Stack: []byte("here")}
	const oh = ` err=simba: task of "n" panicked: oh stack=here`
	resized := &group.SizeError{Name: "g", Mine: 2, Size: 3}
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
		{observe.SessionResumed{Session: "s"}, "WARN|renewals succeed again|session=s after=0s"},
		{observe.SessionEnded{Session: "s", Reason: term.SessionExpired}, "WARN|session ended|session=s reason=SESSION_EXPIRED"},
		{observe.SessionOpened{Session: "s"}, "WARN|session opened|session=s remaining=0s"},
		{observe.SessionEnded{Session: "s", Reason: term.Stopped}, "DEBUG|session closed|session=s"},
		{observe.SessionOpened{Session: "s"}, "DEBUG|session opened|session=s remaining=0s"},
		{observe.OpenFailed{Err: bad, Retry: time.Second}, "WARN|cannot open a session|err=bad retry=1s"},
		{observe.SessionOpened{Session: "s"}, "WARN|session opened|session=s remaining=0s"},
		{observe.GrantsWithheld{For: odd}, "WARN|grants no lease yet|for=1.235s"},
		{observe.EngineFailed{Err: bad}, "ERROR|reports an error|err=bad"},
		{observe.EngineFailed{Err: crash}, "ERROR|the engine panicked|err=" + crash.Error() + " stack=here"},
		{observe.Dropped{Count: 3}, "WARN|lines are missing|events=3"},
		{SlowTakeover{bad}, "WARN|WithFastTakeover does not work|err=bad"},
		{DeadSessionClosed{"s"}, "INFO|closed the session|session=s"},
		{LocksLeft{Names: []string{"a", "b"}, Count: 2}, "WARN|not released in time|names=a,b count=2 advice=release each lock before Close, or when its context ends"},
		{
			scheduleset.ListsDiffer{Set: "s", Name: "n", Holder: "h", Jobs: 2},
			"WARN|different lists|set=s name=n holder=h jobs=2 advice=let each process read the list from the same place, and call Update regularly",
		},
		{receiverPanicked{1, 2}, "ERROR|function for events panicked|event=1 panic=2"},
		{observe.Renewed{}, ""}, {observe.Attempted{}, ""}, {observe.Released{}, ""},

		{2 * time.Minute, ""}, // the outage is over
		{observe.CallsResumed{Operation: observe.Acquire}, ""},
		{observe.CallFailed{Operation: observe.Acquire, Err: bad}, "WARN|cannot acquire|err=bad"},
		{observe.CallFailed{Operation: observe.Release, Err: bad}, "WARN|cannot release|err=bad"},
		{observe.CallFailed{Operation: observe.Watch, Err: bad}, "WARN|notifications|err=bad"},
		{observe.RequestsFailed{Err: bad}, "WARN|requests of simba jobs|err=bad"},
		{observe.StoreWarning{Cause: "data", Text: "lost"}, "WARN|needs attention|cause=data detail=lost"},
		{observe.HolderExpired{Name: "n", Holder: "h"}, "WARN|without notice of a release|name=n holder=h"},
		{time.Minute - 1, ""},
		{observe.CallFailed{Operation: observe.Acquire}, ""}, {observe.CallFailed{Operation: observe.Acquire}, ""},
		{observe.StoreWarning{Cause: "data"}, ""}, {observe.HolderExpired{Name: "m"}, ""},
		{time.Nanosecond, ""},
		{observe.CallFailed{Operation: observe.Acquire, Err: bad}, "WARN|cannot acquire|err=bad suppressed=2"},
		{observe.CallFailed{Operation: observe.Release, Err: bad}, "WARN|cannot release|err=bad"},
		{observe.CallFailed{Operation: observe.Acquire}, ""},
		{observe.CallsResumed{Operation: observe.Acquire}, "WARN|succeed again|operation=acquire"},
		{observe.CallsResumed{Operation: observe.Acquire}, ""},
		{observe.CallsResumed{Operation: observe.ReadRequests}, "WARN|succeed again|operation=requests"},

		{lock, ""},
		{observe.Elected{Name: "n", Token: 7}, "DEBUG|: locked|" + n},
		{observe.Revoked{Name: "n", Token: 7, Reason: term.Stopped}, "DEBUG|unlocked|" + n + " reason=STOPPED"},
		{observe.Revoked{Name: "n", Token: 7, Reason: term.TakenOver}, "WARN|unlocked|" + n + " reason=TAKEN_OVER"},
		{observe.Revoked{Name: "n:slot.0", Token: 7, Reason: term.TakenOver}, "WARN|unlocked|name=n:slot.0 token=7 reason=TAKEN_OVER permit_of=n"},
		{observe.Revoked{Name: "n:reader.0", Token: 7, Reason: term.TakenOver}, "WARN|unlocked|name=n:reader.0 token=7 reason=TAKEN_OVER"},
		{observe.Revoked{Name: "n:slot.x", Token: 7, Reason: term.TakenOver}, "WARN|unlocked|name=n:slot.x token=7 reason=TAKEN_OVER"},

		{election, ""},
		{observe.Revoked{Name: "n:slot.0", Token: 7, Reason: term.TakenOver}, "WARN|revoked|name=n:slot.0 token=7 reason=TAKEN_OVER"},
		{observe.Elected{Name: "n", Token: 7}, "INFO|elected|" + n},
		{observe.Revoked{Name: "n", Token: 7, Reason: term.SteppedDown}, "INFO|revoked|" + n + " reason=STEPPED_DOWN"},
		{observe.HandoverStarted{}, ""}, {observe.TaskStarted{}, ""}, {observe.RunStarted{}, ""},
		{observe.HandoverTimedOut{Name: "n", Token: 7}, "WARN|did not return|" + n},
		{observe.CallbackFailed{Name: "n", Token: 7, Err: panicked}, "ERROR|a callback panicked|" + n + oh},
		{observe.CallbackRefused{Name: "n", Token: 7, Err: bad}, "WARN|executor refused|" + n + " err=bad"},
		{observe.TaskEnded{Name: "n", Token: 7, Err: bad}, "DEBUG|a task returned|" + n + " err=bad"},
		{observe.TaskEnded{Name: "n", Token: 7, Err: panicked}, "ERROR|a task panicked|" + n + oh},
		{observe.TaskOverrunning{Name: "n", Token: 7}, "WARN|still runs|" + n},
		{TaskFailed{"n", 7, bad}, "WARN|a task failed|" + n + " err=bad event=task_failed"}, {TaskFailed{"n", 7, bad}, ""},
		{NameUsedTwice{"n", false}, "WARN|already has an election|name=n"},
		{NameUsedTwice{"n", true}, "WARN|already shares|name=n"},
		{NameUnused{"n", false}, ""},
		{TaskFailed{"n", 7, bad}, "WARN|a task failed|" + n + " err=bad event=task_failed"},

		{observe.RunEnded{Name: "n", Token: 7, Err: bad, Stopped: true, Repeats: true}, "INFO|will be repeated|" + n + " took=0s result=bad"},
		{observe.RunEnded{Name: "n", Token: 7, Err: bad, Stopped: true, Took: odd}, "WARN|a handover stopped|" + n + " took=1.235s advice=" + adviceForLostRun(false)},
		{observe.RunEnded{Name: "n", Token: 7}, "DEBUG|returned|" + n + " took=0s"},
		{observe.RunEnded{Name: "n", Token: 7, Err: bad}, "WARN|schedule failed|" + n + " err=bad"},
		{observe.RunEnded{Name: "m"}, "DEBUG|returned|name=m token=0 took=0s"},
		{observe.RunEnded{Name: "n", Token: 7}, "WARN|succeed again|" + n},
		{observe.RunEnded{Name: "n", Token: 7}, "DEBUG|returned|" + n + " took=0s"},
		{observe.RunEnded{Name: "n", Token: 7, Err: panicked}, "ERROR|schedule panicked|" + n + oh},
		{observe.RunEnded{Name: "n", Token: 7}, "WARN|succeed again|" + n},
		{observe.NoteFailed{Name: "n", Token: 7, Err: bad}, "WARN|its job record|" + n + " err=bad"},
		{observe.RunEnded{Name: "n", Token: 7}, "WARN|succeed again|" + n},
		{observe.TickAhead{Name: "n", Token: 7, Ahead: odd}, "WARN|does not run until then|" + n + " ahead=1s"},
		{observe.TickAhead{Name: "n", Token: 7, Ahead: odd, Ignored: true}, "WARN|is ignored|" + n + " ahead=1s"},
		{observe.TicksSkipped{Name: "n", Token: 7, Ticks: 2}, "INFO|several ticks|" + n + " skipped=2"},
		{observe.RunInterrupted{Name: "n", Token: 7, Attempt: 2}, "WARN|was interrupted|" + n + " " + epoch + " attempt=2"},
		{observe.RetryPlanned{Name: "n", Token: 7, Attempt: 2, In: 1}, "INFO|will run again|" + n + " " + epoch + " attempt=2 in=1ns"},
		{observe.TickAbandoned{Name: "n", Token: 7, Attempts: 2, TooLate: true}, "ERROR|giving up|" + n + " " + epoch + " attempts=2 too_late=true"},
		{observe.TickLost{Name: "n", Token: 7}, "WARN|ended before a tick|" + n + " " + epoch},
		{observe.TickLost{Name: "n", Token: 7, InDoubt: true}, "WARN|may have had one|" + n + " " + epoch},
		{observe.TickLost{Name: "n", Token: 7, InDoubt: true, First: -60e9}, "WARN|may have had one|" + n + " " + epoch + " first_tick=1969-12-31 23:59:00 +0000 UTC advice=each tick from first_tick on needs its own request"},
		{observe.PausedTickSkipped{Name: "n", Token: 7}, "INFO|during a pause|" + n + " " + epoch},
		{observe.DrainEnded{Name: "n", Token: 7, Took: time.Second}, "INFO|the run has returned|" + n + " took=1s"},
		{observe.DrainEnded{Name: "n", Token: 7, Took: time.Second, Cancelled: true}, "INFO|the run is cancelled|" + n + " took=1s"},
		{observe.RunDraining{Name: "n", Token: 7, Limit: 1}, "INFO|waits for a run|" + n + " limit=1ns"},
		{observe.RunDraining{Name: "n", Token: 7}, "INFO|waits for a run|" + n + " cause=its set moves, edits or removes the job; Drain applies only if the set stops meanwhile"},
		{observe.TickWaits{Name: "n", Token: 7, For: "m"}, "INFO|waits for the late run|" + n + " " + epoch + " for=m"},
		{observe.RunOverdue{Name: "n", Token: 7, Took: odd}, "ERROR|ignores its timeout|" + n + " took=1.235s"},
		{observe.TickMissed{Name: "n", Token: 7, Late: odd}, "WARN|too late|" + n + " late=1.235s"},
		{observe.ScheduleChanged{Name: "n", Token: 7}, "INFO|have changed|" + n},
		{observe.ScheduleStalled{Name: "n", Token: 7}, "ERROR|no next tick|" + n},
		{observe.CronAmbiguous{Name: "n", When: "w", Reading: "r"}, "WARN|dialects|name=n schedule=w reading=r"},
		{observe.JobPaused{Name: "n", Token: 7, By: "a", Reason: "r"}, "INFO|has paused|" + n + " by=a reason=r"},
		{observe.JobResumed{Name: "n", Token: 7}, "INFO|pause of the job has ended|" + n},
		{observe.RunRequested{Name: "n", Token: 7, By: "a", Attempt: 2}, "INFO|starting a run|" + n + " by=a " + epoch + " attempt=2"},
		{observe.StepDownRequested{Name: "n", Token: 7, By: "a", Cooldown: 1}, "INFO|stepping down|" + n + " by=a for=1ns"},
		{observe.RequestsFailed{Name: "n", Err: bad}, "WARN|requests of simba jobs|name=n err=bad"},
		{observe.RequestsFailed{Name: "m", Err: bad}, "WARN|requests of simba jobs|name=m err=bad"},

		{seat, ""},
		{observe.Elected{Name: "n", Token: 7}, "INFO|joined the group|" + n + " group=g"},
		{observe.Revoked{Name: "n", Token: 7, Reason: term.Stopped}, "INFO|left the group|" + n + " reason=STOPPED group=g"},
		{observe.GroupBlocked{Name: "n", Err: bad}, "WARN|do not run|name=n err=bad group=g"},
		{observe.GroupUnblocked{}, "WARN|can run again|group=g"}, {observe.GroupUnblocked{}, ""},
		{
			observe.GroupBlocked{Name: "n", Err: resized},
			"ERROR|different number of partitions|err=" + resized.Error() +
				" advice=give all members the same number; if you change it on purpose, use AwaitResize group=g",
		},
		{partition, ""},
		{observe.RequestsFailed{Name: "g:0", Err: bad}, "WARN|requests of simba jobs|name=g:0 err=bad group=g"},
		{observe.RequestsFailed{Name: "g:1", Err: bad}, ""},
	}
	synctest.Test(t, func(t *testing.T) {
		log, about := &lineHandler{}, AboutClient
		e := New(slog.New(log), nil)
		defer e.Close()
		for _, step := range steps {
			switch event := step.event.(type) {
			case observe.Record:
				about = event
			case time.Duration:
				time.Sleep(event)
			default:
				e.Sink(about)(event)
				e.Emit(&AboutClient, observe.Renewed{Result: observe.Succeeded}) // failed calls wait for it
			}
			log.expect(t, step.event, step.want)
		}
		for _, event := range []any{observe.OpenFailed{Err: secret}, receiverPanicked{observe.OpenFailed{Err: secret}, secret.Error()}} {
			e.Emit(&AboutClient, event)
		}
		if synctest.Wait(); len(log.lines) != 2 || strings.Contains(fmt.Sprint(log.lines), "hunter2") {
			t.Errorf("want two lines without the password: %q", log.lines)
		}
	})
}
