package jobs_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/checkpoint"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/schedule/jobs"
)

// put writes a note, as a process of any release could. A value that is not a text becomes JSON.
func (f *fleet) put(name string, value any) {
	text, isText := value.(string)
	if !isText {
		text = string(must(json.Marshal(value)))
	}
	session := must(f.store.Open(ctx, time.Minute, "writer")).Session
	defer f.store.CloseSession(ctx, session)
	won := must(f.store.Acquire(ctx, session, []string{name}, backend.Each))[0]
	version := must(f.store.ReadNotes(ctx, []string{name}))[0].Note.Version + 1
	must(f.store.WriteNotes(ctx, session, []backend.NoteWrite{{
		Lease: backend.Lease{Name: name, Token: won.Token},
		Note:  backend.Note{Version: version, Text: text},
	}}))
}

// in returns the moment after d.
func in(d time.Duration) schedule.Moment { return schedule.Moment(time.Now().Add(d).UnixNano()) }

// wantAttention checks which of all jobs need attention.
func (f *fleet) wantAttention(want ...string) {
	f.t.Helper()
	var got []string
	for _, j := range must(f.List(ctx)) {
		if j.NeedsAttention() {
			got = append(got, j.Name)
		}
	}
	if strings.Join(got, " ") != strings.Join(want, " ") {
		f.t.Errorf("%q need attention, want %q", got, want)
	}
}

func TestGroupFailsWithItsPartitions(t *testing.T) {
	for name, policy := range map[string]simba.Policy{"step down": simba.StepDown, "restart": simba.Restart} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				var repaired atomic.Bool
				consume := func(ctx context.Context, _ int, _ *simba.Term) error {
					if !repaired.Load() {
						return errors.New("no such topic")
					}
					<-ctx.Done()
					return errors.New("the connection was closed")
				}
				a := f.start("a")
				must(a.Share("orders", 2, consume, simba.OnFailure(policy)))
				for range 20 {
					time.Sleep(time.Minute)
					f.wantAttention("orders", "orders:0", "orders:1")
				}
				j := f.wantState("orders", jobs.Failed)
				if j.Reason != "2 of 2 partitions have failed" || j.FailedBy != "a" || j.Error != "no such topic" {
					t.Errorf("got %+v", j)
				}

				repaired.Store(true)
				time.Sleep(10 * time.Minute)
				f.wantState("orders", jobs.OK)

				must(f.start("b").Share("orders", 2, consume, simba.OnFailure(policy)))
				time.Sleep(time.Minute)
				a.Close(ctx)
				f.wantAttention() // a deployment is no failure
				time.Sleep(time.Minute)
				f.wantState("orders", jobs.OK)
			})
		})
	}
}

func TestPanicOfAPartitionIsItsError(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		crash := func(context.Context, int, *simba.Term) error { panic("nil map") }
		must(f.start("a").Share("orders", 1, crash, simba.OnFailure(simba.Hold)))
		time.Sleep(time.Hour)
		if j := f.wantState("orders:0", jobs.Failed); j.Error != "the task panicked: nil map" {
			t.Errorf("got %+v", j)
		}
	})
}

func TestGroupWithoutResultsIsUnknown(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		must(f.start("old").Share("orders", 2, func(context.Context, int, *simba.Term) error { return nil }))
		time.Sleep(time.Minute)
		if j := f.wantState("orders", jobs.Unknown); !strings.Contains(j.Reason, "recorded no result") {
			t.Errorf("got %+v", j)
		}
	})
}

// beginPeriod writes the record of simba once --per 24h for today, without a zone.
func (f *fleet) beginPeriod(name string) (key string) {
	now := time.Now().UTC()
	run := job.PeriodRun{Key: job.PeriodKey(now.Truncate(24*time.Hour), 24*time.Hour), At: now, By: "a"}
	last, _ := job.ParsePeriodRun(must(f.store.ReadNotes(ctx, []string{job.PeriodName(name)}))[0].Note.Text)
	text, _ := checkpoint.Save{Value: job.Checkpoint(must(json.Marshal(run.After(last))))}.Apply("")
	f.put(job.PeriodName(name), text)
	return run.Key
}

// runDaily records a successful run of simba once --per 1d on each of the next days.
func (f *fleet) runDaily(name string, days int) {
	for range days {
		f.beginPeriod(name)
		f.put(job.SummaryName(name), job.Summary{Name: name, Success: time.Now().UnixMilli()})
		time.Sleep(24 * time.Hour)
	}
}

func TestWeekendOfAWeekdayJobIsNoAlarm(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		for range 3 {
			f.runDaily("backup", 5)
			time.Sleep(47 * time.Hour)
			if j := f.wantState("backup", jobs.Unknown); !strings.HasPrefix(j.Reason, "periods without a run: 1;") {
				t.Errorf("got %+v", j)
			}
			f.wantAttention()
			time.Sleep(time.Hour)
		}
	})
}

func TestMissedPeriodIsOverdue(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.runDaily("backup", 7)
		p := f.start("a")
		time.Sleep(3 * time.Hour)
		must(p.Once(ctx, "backup", f.beginPeriod("backup"), func(context.Context, *simba.Term) error {
			f.wantState("backup", jobs.Running)
			return nil
		}))
		p.Close(ctx)
		time.Sleep(44 * time.Hour) // the callers may still come in the last hour of the next day
		f.wantState("backup", jobs.OK)
		time.Sleep(50 * time.Hour)
		if j := f.wantState("backup", jobs.Overdue); j.Reason != "periods without a run: 3" || j.When != "per 24h0m0s" {
			t.Errorf("got %+v", j)
		}

		must(f.Pause(ctx, "backup", jobs.PauseOptions{}))
		time.Sleep(100 * time.Hour)
		must(f.Resume(ctx, "backup", jobs.ResumeOptions{}))
		time.Sleep(24 * time.Hour)
		f.wantAttention() // the periods of a pause are not missed
		time.Sleep(24 * time.Hour)
		f.wantAttention("backup")
	})
}

func TestPeriodWithoutAResultIsUnknown(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.put(job.SummaryName("backup"), job.Summary{Name: "backup", Success: time.Now().UnixMilli()})
		time.Sleep(24 * time.Hour)
		f.beginPeriod("backup")
		if j := f.wantState("backup", jobs.Unknown); !strings.Contains(j.Reason, `on "a", has no result`) {
			t.Errorf("got %+v", j)
		}
	})
}

// The store may have only the requested runs of a schedule that is not durable.
func TestRequestSaysNothingAboutLaterTicks(t *testing.T) {
	for _, state := range []job.RequestState{job.RequestSucceeded, job.RequestFailed} {
		inFleet(t, func(t *testing.T, f *fleet) {
			request := job.Request{ID: 1, Tick: int64(in(0)), State: state, Attempt: 1, Ended: time.Now().UnixMilli()}
			f.put(job.ControlName("cleanup"), job.Control{Runs: []job.Request{request}})
			time.Sleep(6 * time.Hour)
			f.wantState("cleanup", jobs.Unknown)
			f.wantAttention()
		})
	}
}

func TestRecordOfAnEarlierLeaderIsNoEvidence(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		record := schedule.Record{Volatile: true, When: "every 1h", Tick: in(0), Success: in(0), Next: in(time.Hour)}
		f.put(job.RunsName("cleanup"), record)
		f.wantState("cleanup", jobs.OK)
		must(f.start("old").Lock(ctx, "cleanup"))
		f.wantState("cleanup", jobs.Unknown)
	})
}

func TestLeaderThatStartsNoRunIsNotOK(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.put("report", job.TickText(int64(in(0))))
		f.put(job.RunsName("report"), schedule.Record{
			When: "rate 1h0m0s", Slack: time.Hour, Tick: in(0), Success: in(0), Next: in(time.Hour),
		})
		must(f.start("a").Lock(ctx, "report"))
		time.Sleep(2 * time.Hour)
		f.wantState("report", jobs.OK)
		time.Sleep(2 * time.Minute)
		f.wantState("report", jobs.Overdue)
	})
}

func TestRemovedJobIsNeverOverdue(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.put("mail.7", job.TickText(int64(in(0))))
		f.put(job.RunsName("mail.7"), schedule.Record{Set: "mail", Retired: in(0), Failure: in(0), Next: in(time.Hour)})
		time.Sleep(48 * time.Hour)
		if j, all := f.wantState("mail.7", jobs.Removed), must(f.List(ctx)); j.NeedsAttention() || len(all) > 0 {
			t.Errorf("got %+v, and the list %+v", j, all)
		}
	})
}

// The leader has yet to see the operator's last command: a second pause, or a resume.
func TestTickOfAPauseIsNotOverdue(t *testing.T) {
	for _, failover := range []bool{false, true} {
		inFleet(t, func(t *testing.T, f *fleet) {
			leads := "tab.report"
			if failover {
				leads = cronnote.ActiveName("tab")
			}
			leader := f.start("a")
			access.Of(leader.Client).MarkAsTool()
			f.put("tab.report", job.TickText(int64(in(0))))
			f.put(job.RunsName("tab.report"), cronnote.Record{Failover: failover, Record: schedule.Record{
				Set: "tab", When: "0 * * * *", Zone: "UTC", Success: in(0), Next: in(time.Hour),
				Writer: must(leader.Lock(ctx, leads)).Token(),
			}})
			time.Sleep(2 * time.Hour)
			now := time.Now().UnixMilli()
			f.put(job.ControlName("tab.report"), job.Control{Pause: job.Pause{ID: 2, Since: now}})
			f.wantState("tab.report", jobs.Unknown)
			f.put(job.ControlName("tab.report"), job.Control{Resumed: now})
			f.wantAttention()
			time.Sleep(7 * time.Minute)
			f.wantState("tab.report", jobs.Overdue)
		})
	}
}

func TestLeaderWithALongLeaseHasTimeToSeeAResume(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		c := must(simba.Open(ctx, f.store, append(options("a"), simba.WithLease(15*time.Minute))...))
		defer c.Close(ctx)
		f.put("report", job.TickText(int64(in(0))))
		f.put(job.RunsName("report"), schedule.Record{
			When: "0 * * * *", Zone: "UTC", Success: in(0), Next: in(time.Hour), Writer: must(c.Lock(ctx, "report")).Token(),
		})
		time.Sleep(2 * time.Hour)
		f.put(job.ControlName("report"), job.Control{Resumed: time.Now().UnixMilli()})
		time.Sleep(5 * time.Minute) // a renew interval
		f.wantAttention()
		time.Sleep(17 * time.Minute) // the rest of the lease, and the wait of a late tick
		f.wantAttention("report")
	})
}

// No process leads, so none can move the next tick in the record.
func TestSkippedTicksAreNotOverdue(t *testing.T) {
	for when, zone := range map[string]string{"0 * * * *": "UTC", "rate 1h0m0s": ""} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.put("report", job.TickText(int64(in(0))))
			f.put(job.RunsName("report"), schedule.Record{When: when, Zone: zone, Success: in(0), Next: in(time.Hour)})
			time.Sleep(150 * time.Minute)
			f.put(job.ControlName("report"), job.Control{Skip: time.Now().UnixMilli()})
			if j := f.wantState("report", jobs.OK); j.Next.Format("15:04") != "03:00" {
				t.Errorf("%s: got %+v", when, j)
			}
			time.Sleep(31 * time.Minute)
			f.wantState("report", jobs.Overdue)
		})
	}
}

// The run ends and its leader leaves between the two calls of a reader.
func TestHandoverDuringAListIsNoFailure(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		p := f.start("a")
		f.hourly(p, takes(time.Minute), simba.Durable(), simba.Drain(time.Hour))
		time.Sleep(31*time.Minute - time.Second)
		meter := &meter{Store: f.store, beforeInspect: func() { p.Close(ctx) }}
		if j := must(jobs.New(meter).List(ctx))[0]; j.State != jobs.OK {
			t.Errorf("got %+v", j)
		}
	})
}

// Without Durable, the ticks after a requested run still decide the state.
func TestTicksOutweighAnEarlierRequest(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		var broken atomic.Bool
		f.hourly(f.start("a"), func(context.Context) error {
			if broken.Load() {
				return errors.New("the database is down")
			}
			return nil
		})
		for _, want := range []jobs.State{jobs.OK, jobs.Failed} {
			broken.Store(want == jobs.OK)
			_, err := f.Run(ctx, "report", jobs.RunOptions{Wait: true})
			if errors.Is(err, jobs.ErrRunFailed) != broken.Load() {
				t.Fatal(err)
			}
			broken.Store(want == jobs.Failed)
			time.Sleep(time.Hour)
			f.wantState("report", want)
		}
	})
}

func TestFailureKeepsItsProcessAfterAHandover(t *testing.T) {
	for _, opts := range [][]simba.ScheduleOption{nil, {simba.Volatile()}} {
		inFleet(t, func(t *testing.T, f *fleet) {
			a := f.start("a")
			f.hourly(a, func(context.Context) error { return errors.New("disk full") }, opts...)
			f.hourly(f.start("b"), quick, opts...)
			time.Sleep(40 * time.Minute)
			a.Close(ctx)
			time.Sleep(time.Minute)
			j := f.wantState("report", jobs.Failed)
			got := []string{j.Leader, j.FailedBy, j.FailedTick.Format("15:04"), j.Error, j.When, j.Zone}
			if strings.Join(got, "|") != "b|a|00:30|disk full|30 * * * *|UTC" || j.Durable != (opts == nil) {
				t.Errorf("got %+v", j)
			}
		})
	}
}

func TestForgottenGroupLeavesNoFailure(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		p := f.start("a")
		must(p.Share("orders", 2, func(context.Context, int, *simba.Term) error { return errors.New("broken") }))
		time.Sleep(time.Minute)
		p.Close(ctx)
		f.wantAttention("orders", "orders:0", "orders:1")
		must(f.Forget(ctx, "orders", jobs.ForgetOptions{}))
		f.wantAttention()
	})
}

func TestRunThatNeverBeganIsNoFailure(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		last, tick := in(-time.Hour), in(0)
		f.put(job.RunsName("report"), schedule.Record{
			Tick: tick, Next: in(time.Hour), Attempt: 1, Running: true, By: "b", Success: last + 1,
			Failure: in(-2 * time.Hour), FailedTick: in(-3 * time.Hour), FailedBy: "a", Error: "old",
		})
		f.put("report", job.TickText(int64(last)))
		time.Sleep(time.Second)
		j := f.wantState("report", jobs.Overdue)
		if j.Next.UnixNano() != int64(tick) || j.Tick.UnixNano() != int64(last) || j.Error != "old" || j.FailedBy != "a" {
			t.Errorf("before the note of the tick: got %+v", j)
		}

		f.put("report", job.TickText(int64(tick)))
		j = f.wantState("report", jobs.Failed)
		if !j.LastFailure.IsZero() || j.FailedTick.UnixNano() != int64(tick) || j.FailedBy != "b" {
			t.Errorf("after the note of the tick: got %+v", j)
		}
	})
}

func TestGroupFailsWhileAPartitionRetries(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		fail := func(context.Context, int, *simba.Term) error { return errors.New("no such topic") }
		must(f.start("a").Share("orders", 1, fail, simba.OnSchedule(simba.Rate(24*time.Hour), simba.Retry(3, time.Hour))))
		time.Sleep(time.Minute)
		f.wantState("orders:0", jobs.Retrying)
		f.wantState("orders", jobs.Failed)
	})
}

// The record of a leader follows its control, so a result may be in only one of them.
func TestOpenFailureAndRequests(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		failed := in(-2 * time.Hour)
		record := schedule.Record{
			When: "0 * * * *", Zone: "UTC", Tick: in(-time.Hour), Attempt: 1, Next: in(time.Hour),
			FailedTick: failed, Failure: in(-time.Minute), Error: "disk full",
		}
		f.put("report", job.TickText(int64(record.Tick)))
		f.put(job.RunsName("report"), record)
		for tick, want := range map[schedule.Moment]jobs.State{failed: jobs.OK, in(-3 * time.Hour): jobs.Failed} {
			request := job.Request{ID: 1, Tick: int64(tick), Attempt: 1, State: job.RequestSucceeded, Ended: time.Now().UnixMilli()}
			f.put(job.ControlName("report"), job.Control{Runs: []job.Request{request}})
			j := f.wantState("report", want)
			if j.State = jobs.Running; j.NeedsAttention() != (want == jobs.Failed) {
				t.Errorf("a further run would change the need for attention of %+v", j)
			}
		}
	})
}
