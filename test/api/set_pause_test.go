package api_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

func (env *testEnv) operator() *jobs.Operator {
	return jobs.New(env.store, simba.WithClock(env.clock), simba.WithLogger(discardLogs))
}

// invoicing is a set with an hourly entry for each customer.
type invoicing struct {
	set     *simba.ScheduleSet
	entries []simba.ScheduleEntry
	runs    atomic.Int32
}

func (v *invoicing) signUp(customer string) {
	v.entries = append(v.entries, simba.ScheduleEntry{
		Name: customer, When: simba.Cron("0 * * * *", "UTC"),
		Func: func(context.Context, *simba.Term) error { v.runs.Add(1); return nil },
	})
	must(0, v.set.Update(v.entries))
	time.Sleep(time.Minute)
}

func TestPauseOfASetCoversLaterEntries(t *testing.T) {
	ctx := context.Background()
	skip := jobs.ResumeOptions{SkipMissed: true}
	for _, c := range []struct {
		name  string
		lasts time.Duration
		end   func(o *jobs.Operator, set, late string)
		want  int32 // runs in the hour after the pause
	}{
		{"resumed", 0, func(o *jobs.Operator, set, _ string) { must(o.ResumeSet(ctx, set, jobs.ResumeOptions{})) }, 4},
		{"resumed without the missed ticks", 0, func(o *jobs.Operator, set, _ string) { must(o.ResumeSet(ctx, set, skip)) }, 2},
		{"only the new entry is resumed", 0, func(o *jobs.Operator, _, late string) { must(o.Resume(ctx, late, skip)) }, 1},
		{"its time is over", 3*time.Hour + 10*time.Minute, func(*jobs.Operator, string, string) {}, 4},
	} {
		for _, set := range []string{"invoices", strings.Repeat("n", 120)} {
			t.Run(c.name+"/"+set[:8], func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					time.Sleep(time.Minute)
					first, operator := env.startDirect(), env.operator()
					v := &invoicing{set: must(first.ScheduleSet(set))}
					v.signUp("acme")
					must(operator.PauseSet(ctx, set, jobs.PauseOptions{Reason: "wrong prices", For: c.lasts}))
					must(0, first.Close(ctx))
					v.set = must(env.startDirect().ScheduleSet(set)) // this process has never seen the pause
					v.signUp("globex")
					time.Sleep(3 * time.Hour)
					if runs := v.runs.Load(); runs != 0 {
						t.Errorf("%d runs during the pause", runs)
					}
					listed := must(operator.List(ctx))
					isUnpaused := func(j jobs.Job) bool { return j.State != jobs.Paused || j.Pause.Reason != "wrong prices" }
					if len(listed) != 2 || slices.ContainsFunc(listed, isUnpaused) {
						t.Errorf("got %+v, want two paused jobs", listed)
					}
					c.end(operator, set, set+".globex")
					time.Sleep(time.Hour)
					if runs := v.runs.Swap(0); runs != c.want {
						t.Errorf("%d runs after the pause, want %d", runs, c.want)
					}
					if c.want == 1 {
						return
					}
					v.signUp("initech")
					time.Sleep(time.Hour)
					if runs := v.runs.Load(); runs != 3 {
						t.Errorf("%d runs with a customer from after the pause, want 3", runs)
					}
				})
			})
		}
	}
}

// The resume of the last job ends the pause of the set, and must still skip that job's ticks.
func TestSetIsResumedJobByJob(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		time.Sleep(time.Minute)
		v, operator := &invoicing{set: must(env.startDirect().ScheduleSet("invoices"))}, env.operator()
		v.signUp("acme")
		v.signUp("globex")
		must(operator.PauseSet(t.Context(), "invoices", jobs.PauseOptions{Reason: "wrong prices"}))
		time.Sleep(time.Hour)
		if _, err := operator.Run(t.Context(), "invoices.acme", jobs.RunOptions{}); !errors.Is(err, simba.ErrPaused) {
			t.Errorf("a request has got %v, want ErrPaused", err)
		}
		for _, c := range []struct{ name, setsReason string }{{"invoices.acme", "wrong prices"}, {"invoices.globex", ""}} {
			r := must(operator.Resume(t.Context(), c.name, jobs.ResumeOptions{SkipMissed: true}))
			j := must(operator.List(t.Context(), c.name))[0]
			if !r.WasPaused || r.Missed != jobs.MissedSkipped || j.State != jobs.OK || j.SetPause.Reason != c.setsReason {
				t.Errorf("got %+v and %+v, want a resumed job, and the set's reason %q", r, j, c.setsReason)
			}
		}
		v.signUp("initech")
		time.Sleep(time.Hour)
		if runs := v.runs.Load(); runs != 3 {
			t.Errorf("%d runs, want one for each customer", runs)
		}
	})
}

func TestRemovalEndsAnUnusedPauseOfASet(t *testing.T) {
	for _, c := range []struct {
		name       string
		keeps      int  // entries: acme is resumed, and globex and initech are held
		isReplaced bool // the same list has a new entry
		otherKeeps bool // a second process has an entry of its own
		isOver     bool
	}{
		{name: "only the resumed job is left", keeps: 1, isOver: true},
		{name: "a held job is left", keeps: 2},
		{name: "a new job replaces the held ones", keeps: 1, isReplaced: true},
		{name: "no job is left"},
		{name: "a different process has a held job", keeps: 1, otherKeeps: true},
	} {
		for _, set := range []string{"invoices", strings.Repeat("n", 120)} {
			t.Run(c.name+"/"+set[:8], func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					time.Sleep(time.Minute)
					v, operator := &invoicing{set: must(env.startDirect().ScheduleSet(set))}, env.operator()
					for _, customer := range []string{"acme", "globex", "initech"} {
						v.signUp(customer)
					}
					if c.otherKeeps {
						(&invoicing{set: must(env.startDirect().ScheduleSet(set))}).signUp("hooli")
					}
					must(operator.PauseSet(t.Context(), set, jobs.PauseOptions{}))
					must(operator.Resume(t.Context(), set+".acme", jobs.ResumeOptions{}))
					initech := v.entries[2]
					if v.entries = v.entries[:c.keeps]; c.isReplaced {
						v.signUp("wonka")
					}
					must(0, v.set.Update(v.entries))
					time.Sleep(time.Minute)
					v.entries = append(v.entries, initech)
					v.signUp("later")
					if j := must(operator.List(t.Context(), set+".initech"))[0]; j.State != jobs.Paused {
						t.Errorf("the job is %s after its return, want paused: the operator has not resumed it", j.State)
					}
					if j := must(operator.List(t.Context(), set+".later"))[0]; (j.State == jobs.OK) != c.isOver {
						t.Errorf("a later job is %s, and the pause of the set should be over: %t", j.State, c.isOver)
					}
				})
			})
		}
	}
}

func TestPauseOfAJobOutlastsThatOfItsSet(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		time.Sleep(time.Minute)
		v, operator := &invoicing{set: must(env.startDirect().ScheduleSet("invoices"))}, env.operator()
		v.signUp("acme")
		v.signUp("globex")
		must(operator.Pause(t.Context(), "invoices.acme", jobs.PauseOptions{For: 90 * time.Minute}))
		paused := must(operator.PauseSet(t.Context(), "invoices", jobs.PauseOptions{}))
		time.Sleep(time.Hour)
		resumed := must(operator.ResumeSet(t.Context(), "invoices", jobs.ResumeOptions{SkipMissed: true}))
		for _, c := range []jobs.SetChange{paused, resumed} {
			if !slices.Equal(c.Jobs, []string{"invoices.globex"}) || !slices.Equal(c.Kept, []string{"invoices.acme"}) {
				t.Errorf("got %+v, want acme to keep its pause", c)
			}
		}
		for want := range int32(2) { // acme makes up for its tick when its own pause has ended
			if time.Sleep(20 * time.Minute); v.runs.Load() != want {
				t.Errorf("%d runs, want %d", v.runs.Load(), want)
			}
		}
	})
}

// After a loss, the pause of a set can be back before the records of its jobs.
func TestSetWithoutRecordsCanBeResumed(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		time.Sleep(time.Minute)
		p, operator := env.startDirect(), env.operator()
		v := &invoicing{set: must(p.ScheduleSet("invoices"))}
		v.signUp("acme")
		must(operator.PauseSet(t.Context(), "invoices", jobs.PauseOptions{}))
		must(0, p.Close(t.Context()))
		must(operator.Forget(t.Context(), "invoices.acme", jobs.ForgetOptions{}))
		must(operator.ResumeSet(t.Context(), "invoices", jobs.ResumeOptions{}))
		if _, err := operator.ResumeSet(t.Context(), "invoices", jobs.ResumeOptions{}); !errors.Is(err, jobs.ErrNotFound) {
			t.Errorf("got %v for a set without jobs or a pause, want ErrNotFound", err)
		}
		v.set = must(env.startDirect().ScheduleSet("invoices"))
		v.signUp("globex")
		time.Sleep(time.Hour)
		if runs := v.runs.Load(); runs != 2 {
			t.Errorf("%d runs, want one for each customer", runs)
		}
	})
}
