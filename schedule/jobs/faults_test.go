package jobs_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

var errRefused = errors.New("the store refuses the call")

// refusingStore fails the calls for notes and holders for which refuses returns true.
func refusingStore(store backend.Store, refuses func() bool) backend.Store {
	return teststore.Refuse(store, func(msg actor.Message) error {
		if _, opens := msg.(*backend.OpenRequest); opens || !refuses() {
			return nil
		}
		return errRefused
	})
}

func errOf[T any](_ T, err error) error { return err }

// operatorCall is a call of an operator, with the check of its effect.
type operatorCall struct {
	prepare func(f *fleet, p *process)
	call    func(ctx context.Context, o *jobs.Operator) error
	// done reports whether the call has had its effect. It is nil for calls that only read.
	done func(f *fleet, p *process) bool
	// undone says that an error means no effect, unless it reports an unknown outcome.
	undone bool
}

func operatorCalls() map[string]operatorCall {
	schedule := func(f *fleet, p *process) { f.hourly(p, quick, simba.Durable()) }
	ran := func(f *fleet, _ *process) bool { return !must(f.List(ctx, "report"))[0].LastSuccess.IsZero() }
	paused := func(f *fleet, _ *process) bool { return must(f.List(ctx, "report"))[0].State == jobs.Paused }
	once := func(_ *fleet, p *process) { must(p.Once(ctx, "billing", "k", succeed)); time.Sleep(2 * interval) }
	runsAgain := func(_ *fleet, p *process) bool { return must(p.Once(ctx, "billing", "k", succeed)) }
	list := func(names ...string) func(context.Context, *jobs.Operator) error {
		return func(ctx context.Context, o *jobs.Operator) error {
			all, err := o.List(ctx, names...)
			if err == nil && (len(all) != 1 || all[0].Leader != "a" || all[0].Next.IsZero()) {
				return fmt.Errorf("wrong list %+v", all)
			}
			return err
		}
	}
	return map[string]operatorCall{
		"List":           {prepare: schedule, call: list()},
		"List of a name": {prepare: schedule, call: list("report")},
		"Run": {schedule, func(ctx context.Context, o *jobs.Operator) error {
			r, err := o.Run(ctx, "report", jobs.RunOptions{Wait: true})
			if err == nil && r.State != "succeeded" {
				return fmt.Errorf("wrong result %+v", r)
			}
			return err
		}, ran, true},
		"Pause": {schedule, func(ctx context.Context, o *jobs.Operator) error {
			return errOf(o.Pause(ctx, "report", jobs.PauseOptions{}))
		}, paused, false},
		"Resume": {func(f *fleet, p *process) { schedule(f, p); must(f.Pause(ctx, "report", jobs.PauseOptions{})) },
			func(ctx context.Context, o *jobs.Operator) error {
				return errOf(o.Resume(ctx, "report", jobs.ResumeOptions{}))
			},
			func(f *fleet, p *process) bool { return !paused(f, p) }, false},
		"Cancel": {func(f *fleet, p *process) { f.hourly(p, takes(time.Hour)); f.request(1); f.request(2) },
			func(ctx context.Context, o *jobs.Operator) error {
				return errOf(o.Cancel(ctx, "report", jobs.CancelOptions{}))
			}, func(f *fleet, _ *process) bool { return must(f.List(ctx, "report"))[0].Requests == 0 }, true},
		"StepDown": {schedule, func(ctx context.Context, o *jobs.Operator) error {
			return errOf(o.StepDown(ctx, "report", jobs.StepDownOptions{Cooldown: time.Hour}))
		}, func(f *fleet, _ *process) bool { return must(f.List(ctx, "report"))[0].Leader == "" }, false},
		"checkpoints": {schedule, func(ctx context.Context, o *jobs.Operator) error {
			if err := o.SaveCheckpoint(ctx, "report", []byte("7")); err != nil {
				return err
			}
			value, err := o.LoadCheckpoint(ctx, "report")
			if err == nil && string(value) != "7" {
				return fmt.Errorf("wrong checkpoint %q", value)
			}
			return err
		}, func(f *fleet, _ *process) bool { return string(must(f.LoadCheckpoint(ctx, "report"))) == "7" }, false},
		"Forget": {once, func(ctx context.Context, o *jobs.Operator) error {
			return errOf(o.Forget(ctx, "billing", jobs.ForgetOptions{}))
		}, runsAgain, false},
		"ForgetKey": {once, func(ctx context.Context, o *jobs.Operator) error { return o.ForgetKey(ctx, "billing", "k") }, runsAgain, true},
	}
}

// At each call to the store in turn, the store fails once, or fails for good, or the operator gives up.
func TestOperatorTellsTheTruthAfterFaults(t *testing.T) {
	for name, c := range operatorCalls() {
		for _, fault := range []string{"fails once", "stays down", "gives up"} {
			t.Run(name+"/"+fault, func(t *testing.T) {
				for n, reached := int64(1), true; reached && !t.Failed(); n += 1 + n/8 { // late calls only poll
					inFleet(t, func(t *testing.T, f *fleet) {
						p := f.start("a")
						c.prepare(f, p)
						ctx, giveUp := context.WithCancelCause(ctx)
						defer giveUp(nil)
						var calls atomic.Int64
						err := c.call(ctx, jobs.New(refusingStore(f.store, func() bool {
							i := calls.Add(1)
							if i == n && fault == "gives up" {
								giveUp(errRefused)
							}
							return i == n && fault == "fails once" || i >= n && fault == "stays down"
						}), options("bob")...))
						if reached = calls.Load() >= n; err != nil && !errors.Is(err, errRefused) && !errors.Is(err, simba.ErrUnknownOutcome) {
							t.Errorf("call %d: the error is %v, want the cause", n, err)
						}
						if c.done == nil {
							return
						}
						if err != nil {
							time.Sleep(2 * interval)
						}
						certain := c.undone && !errors.Is(err, simba.ErrUnknownOutcome)
						if done := c.done(f, p); err == nil && !done || err != nil && done && certain {
							t.Errorf("call %d: the error is %v, and the call has had its effect: %v", n, err, done)
						}
					})
				}
			})
		}
	}
}

func TestInvalidRequestsChangeNothing(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		p := f.start("a")
		must(p.Share("shops", 1, func(context.Context, int, *simba.Term) error { return nil }))
		must(p.Once(ctx, "billing", "k", succeed))
		time.Sleep(2 * interval)
		long := func(n int) string { return strings.Repeat("x", n) }
		for _, c := range []struct{ err, want error }{
			{errOf(jobs.New(nil).List(ctx)), jobs.ErrInvalid},
			{errOf(jobs.New(nil).Resume(ctx, "a", jobs.ResumeOptions{})), jobs.ErrInvalid},
			{errOf(f.Pause(ctx, "a", jobs.PauseOptions{For: -1})), jobs.ErrInvalid},
			{errOf(f.Pause(ctx, "a", jobs.PauseOptions{Reason: long(jobs.MaxReason + 1)})), jobs.ErrInvalid},
			{errOf(f.Pause(ctx, "a", jobs.PauseOptions{Reason: "\xff"})), jobs.ErrInvalid},
			{errOf(f.Run(ctx, "a", jobs.RunOptions{Tick: time.Unix(0, 0)})), jobs.ErrInvalid},
			{errOf(f.Run(ctx, "shops", jobs.RunOptions{})), jobs.ErrInvalid},
			{errOf(f.StepDown(ctx, "billing", jobs.StepDownOptions{})), jobs.ErrInvalid},
			{errOf(f.StepDown(ctx, "a", jobs.StepDownOptions{})), jobs.ErrNoLeader},
			{errOf(f.LoadCheckpoint(ctx, "shops")), jobs.ErrInvalid},
			{f.SaveCheckpoint(ctx, "shops", nil), jobs.ErrInvalid},
			{f.SaveCheckpoint(ctx, "a", []byte(long(simba.MaxCheckpoint+1))), simba.ErrCheckpointSize},
			{f.ForgetKey(ctx, "billing", ""), jobs.ErrInvalid},
			{f.ForgetKey(ctx, "billing", long(simba.MaxKey+1)), jobs.ErrInvalid},
			{f.ForgetKey(ctx, "billing", long(simba.MaxKey)), jobs.ErrNotFound},
			{errOf(f.Forget(ctx, "a", jobs.ForgetOptions{})), jobs.ErrNotFound},
		} {
			wantError(t, c.err, c.want)
		}
		for _, err := range []error{errOf(f.List(ctx, "a b")), errOf(f.Resume(ctx, "a b", jobs.ResumeOptions{})), errOf(jobs.Lookup(ctx, p.Client, "a b"))} {
			if _, ok := errors.AsType[*simba.NameError](err); !ok {
				t.Errorf("an invalid name has the error %v", err)
			}
		}
		if _, ok := errors.AsType[*simba.CooldownError](errOf(f.StepDown(ctx, "shops:0", jobs.StepDownOptions{Cooldown: -1}))); !ok {
			t.Error("a negative cooldown is accepted")
		}
		if all := must(f.List(ctx)); must(f.Resume(ctx, "a", jobs.ResumeOptions{})).WasPaused || len(all) != 1 {
			t.Errorf("the store has a pause, or more than one job: %+v", all)
		}
	})
}

// The last leader dies at some point of a request.
func TestRequestOutlivesTheLastLeader(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		for _, request := range []func() error{
			func() error { return errOf(f.Run(ctx, "report", jobs.RunOptions{})) },
			func() error { return errOf(f.StepDown(ctx, "report", jobs.StepDownOptions{})) },
		} {
			p := f.start("a")
			f.hourly(p, quick, simba.Durable())
			p.dead.Store(true)
			wantError(t, request(), jobs.ErrNoLeader)
			p.Close(ctx)
		}
		p := f.start("b")
		f.hourly(p, takes(time.Hour), simba.Durable())
		time.Sleep(time.Minute)
		f.wantRuns() // the request was withdrawn

		time.AfterFunc(time.Minute, func() { p.dead.Store(true); p.Close(ctx) })
		began := time.Now()
		r, err := f.Run(ctx, "report", jobs.RunOptions{Wait: true})
		if wantError(t, err, simba.ErrUnknownOutcome); r.State != "started" || time.Since(began) < 90*time.Second || time.Since(began) > 2*time.Minute {
			t.Errorf("%+v after %v, want a started run, and half a minute of patience", r, time.Since(began))
		}
	})
}

func TestRunOfADeadProcessHasFailed(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		p := f.start("a")
		f.hourly(p, takes(time.Hour), simba.Durable())
		time.Sleep(31 * time.Minute)
		p.dead.Store(true)
		p.Close(ctx)
		time.Sleep(time.Minute)
		if j := f.wantState("report", jobs.Failed); j.Running || !strings.Contains(j.Error, "interrupted") {
			t.Errorf("%+v", j)
		}
	})
}

// Large errors and many results must not push a waiting request or a pause out of their note.
func TestRequestsWithLongErrors(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.hourly(f.start("a"), func(context.Context) error { return errors.New(strings.Repeat("é\x01", 1000)) })
		for range 8 {
			r, err := f.Run(ctx, "report", jobs.RunOptions{Wait: true})
			if wantError(t, err, jobs.ErrRunFailed); !strings.HasPrefix(r.Error, "é") {
				t.Errorf("the error of the run is %q", r.Error)
			}
		}
		reason := strings.Repeat("r", jobs.MaxReason)
		must(f.Pause(ctx, "report", jobs.PauseOptions{Reason: reason}))
		if j := f.wantState("report", jobs.Paused); j.Pause.Reason != reason || j.LastFailure.IsZero() || !j.LastSuccess.IsZero() {
			t.Errorf("%+v", j)
		}
		if err := errOf(f.Run(ctx, "report", jobs.RunOptions{})); !strings.Contains(fmt.Sprint(err), `by "alice" ("`+reason) {
			t.Errorf("the error %q lacks the operator or the reason", err)
		}
	})
}

func TestListHasAllPages(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		const n = backend.MaxBatch + 1
		session := must(f.store.Open(ctx, time.Minute, "web-1")).Session
		for i := range n {
			o := must(f.store.Acquire(ctx, session, []string{fmt.Sprint("job-", i)}, backend.Each))[0]
			note := backend.Note{Version: 1, Text: "tick 1000000000"}
			must(f.store.WriteNotes(ctx, session, []backend.NoteWrite{{Lease: backend.Lease{Name: o.Name, Token: o.Token}, Note: note}}))
		}
		all := must(f.List(ctx))
		if len(all) != n {
			t.Fatalf("the list has %d jobs, want %d", len(all), n)
		}
		if j := all[n-1]; j.Tick.Unix() != 1 || j.Leader != "web-1" || j.State != jobs.Unknown {
			t.Errorf("%+v", j)
		}
	})
}

func TestPauseAsText(t *testing.T) {
	until := time.Date(2030, 1, 2, 3, 4, 5, 0, time.Local)
	for want, p := range map[string]jobs.Pause{
		`paused by "a"`: {By: "a", Confirmed: true},
		`its group is paused by "a": "why" (the leader has not confirmed it)`: {By: "a", Group: "g", Reason: "why"},
		`paused by "a" until 2030-01-02 03:04:05 ` + until.Format("MST"):      {By: "a", Until: until, Confirmed: true},
	} {
		if p.String() != want {
			t.Errorf("got %q, want %q", p, want)
		}
	}
}

func TestValuesAtTheirLimits(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		value := strings.Repeat("v", simba.MaxCheckpoint)
		must(0, f.SaveCheckpoint(ctx, "a", []byte(value)))
		if got := must(f.LoadCheckpoint(ctx, "a")); string(got) != value {
			t.Errorf("the checkpoint has %d bytes", len(got))
		}
		p := f.start("a")
		f.hourly(p, quick, simba.Durable())
		must(f.Run(ctx, "report", jobs.RunOptions{Tick: time.Now()}))
		must(f.Run(ctx, "report", jobs.RunOptions{Tick: time.Unix(1, 0)}))
		wantError(t, f.SaveCheckpoint(ctx, "report", []byte(value+"v")), simba.ErrCheckpointSize)
		if j := f.wantState("report", jobs.OK); j.Leader != "a" {
			t.Errorf("a value that is too large has made the leader step down: %+v", j)
		}
		p.Close(ctx)
		wantError(t, errOf(jobs.Lookup(ctx, p.Client, "report")), simba.ErrClosed)
	})
}

func TestForgetKeyKeepsTheOtherKeys(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		p := f.start("a")
		runs := func(key string) bool { return must(p.Once(ctx, "billing", key, succeed)) }
		runs("k")
		runs("other")
		must(0, f.ForgetKey(ctx, "billing", "k"))
		if runs("other") || !runs("k") {
			t.Error("the forgotten key, and only that one, should run again")
		}
	})
}
