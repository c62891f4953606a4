package schedule_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/schedule/jobs"
)

// quits leaves its loop with nil when its context ends.
func quits(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

func (f *fleet) runCount() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.runs)
}

func TestTickSurvivesACrashBeforeIt(t *testing.T) {
	for want, opts := range [][]simba.ScheduleOption{{simba.Volatile()}, nil} {
		inFleet(t, func(f *fleet) {
			a := f.start("a", nightly, succeeds, opts...)
			f.start("b", nightly, succeeds, opts...)
			f.until(3*minute - 5*second)
			a.Crash()
			f.until(6 * minute)
			if got := f.runCount(); got != want {
				t.Errorf("with %d options: %d runs, want %d", len(opts), got, want)
			}
		})
	}
}

func TestIntervalContinuesFromLeaderToLeader(t *testing.T) {
	for _, kind := range []func(time.Duration) simba.When{simba.Rate, simba.Every} {
		for _, c := range []struct {
			interval time.Duration
			opts     []simba.ScheduleOption
			want     int
		}{
			{time.Hour, nil, 1},
			{time.Hour, []simba.ScheduleOption{simba.Reliable()}, 1},
			{minute, nil, 1},
			{minute - second, nil, 4},
			{time.Hour, []simba.ScheduleOption{simba.Volatile()}, 4},
		} {
			inFleet(t, func(f *fleet) {
				when := kind(c.interval)
				for i := range 4 {
					p := f.start(fmt.Sprint(i), when, succeeds, c.opts...)
					time.Sleep(10 * second)
					p.Close(ctx)
				}
				if got := f.runCount(); got != c.want {
					t.Errorf("%v with %d options: %d runs, want %d", when, len(c.opts), got, c.want)
				}
				f.wantWarnings()
			})
		}
	}
}

func TestEveryKeepsItsPause(t *testing.T) {
	every := simba.Every(10 * minute)
	killed := func(ctx context.Context) error { <-ctx.Done(); return errors.New("signal: killed") }
	for name, c := range map[string]struct {
		work    work
		leaveAt time.Duration
		crashes bool
		next    simba.When
		want    string
	}{
		"deployment in the pause":    {takes(minute), 3 * minute, false, every, "00:11 b 00:11 #1"},
		"crash in the pause":         {takes(minute), 3 * minute, true, every, "00:11 b 00:11 #1"},
		"after a failure":            {fails, 3 * minute, false, every, "00:10 b 00:10 #1"},
		"the run ends in the drain":  {takes(minute), 54 * second, false, every, "00:11 b 00:11 #1"},
		"the run is stopped":         {hangs, 2 * minute, false, every, "00:02 b 00:02 #1"},
		"it is stopped with nil":     {quits, 2 * minute, false, every, "00:02 b 00:02 #1"},
		"it is stopped with a kill":  {killed, 2 * minute, false, every, "00:02 b 00:02 #1"},
		"the run dies":               {hangs, 2 * minute, true, every, "00:02 b 00:02 #1"},
		"the pause is made longer":   {takes(minute), 3 * minute, false, simba.Every(11 * minute), "00:12 b 00:12 #1"},
		"the pause is made shorter":  {takes(minute), 3 * minute, false, simba.Every(7 * minute), "00:08 b 00:08 #1"},
		"the shorter pause has gone": {succeeds, 11*minute - 70*second, false, simba.Every(9 * minute), "00:09 b 00:09 #1"},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(f *fleet) {
				a := f.start("a", every, c.work)
				f.start("b", c.next, takes(time.Hour))
				f.until(c.leaveAt)
				if c.crashes {
					a.Crash()
				} else {
					a.Close(ctx)
				}
				f.until(13 * minute)
				f.wantRuns("00:00 a 00:00 #1", c.want)
			})
		})
	}
}

func TestEveryRunsAfterAHandoverInARequestedRun(t *testing.T) {
	inFleet(t, func(f *fleet) {
		a := f.start("a", simba.Every(time.Hour), takes(minute))
		f.start("b", simba.Every(time.Hour), succeeds)
		f.until(2 * minute)
		f.request()
		a.Close(ctx)
		f.until(4 * minute)
		f.wantRuns("00:00 a 00:00 #1", "00:02 a 00:02 #1", "00:02 b 00:02 #1")
	})
}

func TestRunThatQuitsWithNilIsRepeatedWithRetries(t *testing.T) {
	for _, c := range []struct {
		opts []simba.ScheduleOption
		want []string
	}{
		{[]simba.ScheduleOption{simba.Reliable()}, []string{"00:03 a 00:03 #1", "00:04 b 00:03 #2"}},
		{[]simba.ScheduleOption{simba.Retry(2, minute)}, []string{"00:03 a 00:03 #1", "00:04 b 00:03 #2"}},
		{[]simba.ScheduleOption{simba.Retry(1, minute)}, []string{"00:03 a 00:03 #1"}},
		{nil, []string{"00:03 a 00:03 #1"}},
	} {
		inFleet(t, func(f *fleet) {
			a := f.start("a", nightly, quits, c.opts...)
			f.start("b", nightly, succeeds, c.opts...)
			f.until(4 * minute)
			a.Close(ctx)
			f.until(8 * minute)
			f.wantRuns(c.want...)
		})
	}
}

// Otherwise each repetition would ask for the next one.
func TestRunThatAsksForTheHandoverIsNotRepeated(t *testing.T) {
	for _, call := range []func(*simba.Schedule, context.Context) error{
		(*simba.Schedule).Stop,
		func(s *simba.Schedule, ctx context.Context) error { return s.StepDown(ctx, minute) },
	} {
		inFleet(t, func(f *fleet) {
			retry := simba.Retry(3, second)
			var own *simba.Schedule
			own = must(f.cluster.Start("a").Schedule("report", nightly, func(ctx context.Context, _ *simba.Term) error {
				return errors.Join(call(own, ctx), quits(ctx))
			}, retry))
			f.until(minute)
			f.start("b", nightly, succeeds, retry)
			f.until(8 * minute)
			f.wantRuns()
			f.wantState(jobs.OK, "")
		})
	}
}

// The last release is volatile without options, and takes turns with this one in a rolling upgrade.
func TestTickOfAVolatileLeaderIsNotRepeated(t *testing.T) {
	for _, crashAfter := range []time.Duration{time.Millisecond, 500 * time.Millisecond, 20 * second} {
		inFleet(t, func(f *fleet) {
			a := f.start("a", nightly, succeeds)
			old := f.start("old", nightly, succeeds, simba.Volatile())
			f.start("b", nightly, succeeds)
			f.until(minute)
			a.Close(ctx)
			f.until(3*minute + crashAfter)
			old.Crash()
			f.until(6 * minute)
			f.wantRuns("00:03 old 00:03 #1")
			if r := f.record(); r.Volatile || r.Next != momentAt(24*time.Hour+3*minute) {
				t.Errorf("the record is %+v, want a durable one that waits for the next night", r)
			} else if strings.Contains(r.Error, "may have lost records") {
				t.Errorf("the record blames the store, which has lost nothing: %+v", r)
			}
		})
	}
}

// startStoppable is start for a schedule that the test stops.
func (f *fleet) startStoppable(when simba.When, fn simba.TaskFunc, opts ...simba.ScheduleOption) (*simba.Client, *simba.Schedule) {
	p := f.cluster.Start("stopped", simba.WithLease(fleetLease))
	return p.Client, must(p.Schedule("report", when, fn, opts...))
}

func (f *fleet) notes() []backend.NoteEntry {
	return must(f.store.ListNotes(ctx, backend.NoteQuery{Prefix: "report", Limit: 10})).Entries
}

func noWork(context.Context, *simba.Term) error { return nil }

func TestStopLeavesNoRecordOfADefaultSchedule(t *testing.T) {
	signalled, cancel := context.WithCancel(ctx)
	cancel()
	for _, when := range []simba.When{nightly, simba.Rate(time.Hour), simba.Every(time.Hour)} {
		for _, stopCtx := range []context.Context{ctx, signalled} {
			inFleet(t, func(f *fleet) {
				_, s := f.startStoppable(when, noWork)
				f.until(4 * minute)
				must(0, s.Stop(stopCtx))
				f.until(5 * minute)
				if list := must(f.List(ctx)); len(list) > 0 {
					t.Errorf("%v is listed as %+v", when, list)
				}
				f.until(66 * minute)
				if left := f.notes(); len(left) > 0 {
					t.Errorf("%v has left %v", when, left)
				}
			})
		}
	}
}

func TestStopKeepsTheRecordsOfADurableSchedule(t *testing.T) {
	inFleet(t, func(f *fleet) {
		_, s := f.startStoppable(nightly, noWork, simba.Durable())
		f.until(4 * minute)
		must(0, s.Stop(ctx))
		f.until(66 * minute)
		if left := f.notes(); len(left) != 2 {
			t.Errorf("the store has %v, want the tick and the record", left)
		}
	})
}

// Many programs call Stop before Close.
func TestStopInAShutdownKeepsTheRhythm(t *testing.T) {
	for _, when := range []simba.When{simba.Rate(4 * time.Hour), simba.Every(4 * time.Hour)} {
		for _, returnAfter := range []time.Duration{0, 2 * time.Hour} {
			inFleet(t, func(f *fleet) {
				c, s := f.startStoppable(when, noWork)
				f.until(minute)
				must(0, errors.Join(s.Stop(ctx), c.Close(ctx)))
				time.Sleep(returnAfter)
				a := f.start("a", when, succeeds)
				time.Sleep(90 * minute) // longer than the notes of a removed job live
				a.Close(ctx)
				f.start("b", when, succeeds)
				f.until(4*time.Hour + minute)
				f.wantRuns("04:00 b 04:00 #1")
				f.wantNoFailure()
			})
		}
	}
}

func TestStopKeepsTheCheckpoint(t *testing.T) {
	inFleet(t, func(f *fleet) {
		_, s := f.startStoppable(nightly, func(ctx context.Context, t *simba.Term) error {
			return t.SaveCheckpoint(ctx, []byte("7"))
		})
		f.until(4 * minute)
		must(0, s.Stop(ctx))
		f.until(66 * minute)
		lock := must(f.cluster.Start("reader").Lock(ctx, "report"))
		defer lock.Release(ctx)
		if got := must(lock.LoadCheckpoint(ctx)); string(got) != "7" {
			t.Errorf("the checkpoint is %q, want 7", got)
		}
		if note := must(f.store.ReadNotes(ctx, []string{job.RunsName("report")}))[0].Note; note.Text != "" {
			t.Errorf("the record %q is left", note.Text)
		}
	})
}

func TestVolatileExcludesDurableOptions(t *testing.T) {
	for _, opt := range []simba.ScheduleOption{simba.Durable(), simba.Reliable(), simba.Retry(2, second), simba.LimitRuns("n", 1)} {
		e, ok := errors.AsType[*simba.ScheduleError](simba.CheckSchedule(nightly, opt, simba.Volatile()))
		if !ok || e.Field != simba.FieldDurable {
			t.Errorf("got %v, want an error about the durability", e)
		}
	}
	if err := simba.CheckSchedule(simba.Every(time.Hour), simba.Reliable(), simba.Volatile()); err != nil {
		t.Error(err)
	}
}
