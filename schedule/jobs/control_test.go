package jobs_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

// request requests a run of report for a minute after 1970.
func (f *fleet) request(minute int64) jobs.Request {
	return must(f.Run(ctx, "report", jobs.RunOptions{Tick: time.Unix(60*minute, 0)}))
}

func failing(context.Context) error { return errors.New("boom") }

func TestCancelQueuedRequests(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.hourly(f.start("a"), takes(2*time.Minute), simba.Durable())
		f.request(1)
		second, third := f.request(2), f.request(3)
		f.request(4)
		byID := must(f.Cancel(ctx, "report", jobs.CancelOptions{ID: second.ID}))
		byTick := must(f.Cancel(ctx, "report", jobs.CancelOptions{Tick: third.Tick}))
		second.State, third.State = "cancelled", "cancelled"
		if len(byID) != 1 || byID[0] != second || len(byTick) != 1 || byTick[0] != third {
			t.Errorf("got %+v and %+v", byID, byTick)
		}
		wantError(t, errOf(f.Cancel(ctx, "report", jobs.CancelOptions{ID: second.ID})), jobs.ErrNotFound)
		wantError(t, errOf(f.Cancel(ctx, "reprot", jobs.CancelOptions{})), jobs.ErrNotFound)
		time.Sleep(20 * time.Minute)
		f.wantRuns("00:01/1", "00:04/1")
		f.wantState("report", jobs.OK)
		if left := must(f.Cancel(ctx, "report", jobs.CancelOptions{})); len(left) > 0 {
			t.Errorf("got %+v", left)
		}
	})
}

func TestCancelledRequestGetsNoFurtherAttempt(t *testing.T) {
	slowFailure := func(ctx context.Context) error { return errors.Join(takes(2*time.Minute)(ctx), failing(ctx)) }
	for name, c := range map[string]struct {
		work    func(context.Context) error
		running bool
	}{"in a back-off": {failing, false}, "under way": {slowFailure, true}} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.hourly(f.start("a"), c.work, simba.Durable(), simba.Retry(3, 5*time.Minute))
			time.AfterFunc(time.Minute, func() {
				got := must(f.Cancel(ctx, "report", jobs.CancelOptions{}))
				if len(got) != 1 || got[0].Running != c.running || got[0].Attempt != 1 {
					t.Errorf("%s: got %+v", name, got)
				}
			})
			r, err := f.Run(ctx, "report", jobs.RunOptions{Tick: time.Unix(60, 0), Wait: true})
			if wantError(t, err, jobs.ErrCancelled); r.State != "cancelled" || r.ExitCode != 0 {
				t.Errorf("%s: got %+v", name, r)
			}
			time.Sleep(20 * time.Minute)
			f.wantRuns("00:01/1")
		})
	}
}

func TestCancelStoppedRequest(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.hourly(f.start("a"), takes(time.Hour), simba.Durable(), simba.Retry(3, time.Minute))
		f.request(1)
		must(f.Pause(ctx, "report", jobs.PauseOptions{}))
		must(f.StepDown(ctx, "report", jobs.StepDownOptions{}))
		time.Sleep(time.Minute)
		if got := must(f.Cancel(ctx, "report", jobs.CancelOptions{})); len(got) != 1 || got[0].Running {
			t.Errorf("got %+v", got)
		}
		if r := must(f.Resume(ctx, "report", jobs.ResumeOptions{})); r.Requests != 0 || r.Missed != jobs.MissedNone {
			t.Errorf("got %+v", r)
		}
		time.Sleep(20 * time.Minute)
		f.wantRuns("00:01/1")
		if j := must(f.List(ctx, "report"))[0]; j.NeedsAttention() || j.Requests != 0 {
			t.Errorf("got %+v", j)
		}
	})
}

func TestPauseFitsBesideAFullQueue(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.hourly(f.start("a"), takes(time.Hour), simba.Durable(), simba.Retry(3, time.Minute))
		long := jobs.New(f.store, options("x"+strings.Repeat("é", 40))...)
		for range 8 {
			must(long.Run(ctx, "report", jobs.RunOptions{}))
		}
		wantError(t, errOf(long.Run(ctx, "report", jobs.RunOptions{})), jobs.ErrBusy)
		reason := strings.Repeat("障", jobs.MaxReason)
		p := must(long.Pause(ctx, "report", jobs.PauseOptions{Reason: reason, For: time.Hour}))
		if !strings.HasPrefix(p.Reason, "障") || !strings.HasSuffix(p.Reason, "...") {
			t.Errorf("the reason is %q", p.Reason)
		}
		must(long.StepDown(ctx, "report", jobs.StepDownOptions{Cooldown: time.Second}))
		time.Sleep(time.Minute)
		f.wantState("report", jobs.Paused)
		if r := must(f.Resume(ctx, "report", jobs.ResumeOptions{})); r.Requests != 8 {
			t.Errorf("got %+v, want all requests", r)
		}
		p = must(long.Pause(ctx, "other", jobs.PauseOptions{Reason: reason}))
		if p.By != "x"+strings.Repeat("é", 23) || p.Reason != reason {
			t.Errorf("without requests, the pause is %v", p)
		}
	})
}

func TestReasonStaysAsTyped(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		for _, reason := range []string{
			"障害\u3000対応", "prix faux\u00a0: voir", "می\u200cشود", "see https://x.example/INC-42",
		} {
			if p := must(f.Pause(ctx, "a", jobs.PauseOptions{Reason: reason})); !strings.Contains(p.String(), reason) {
				t.Errorf("got %v, want %s", p, reason)
			}
		}
		wantError(t, errOf(f.Pause(ctx, "a", jobs.PauseOptions{Reason: "\x1b[2J"})), jobs.ErrInvalid)
	})
}

func TestResumeSaysWhetherARunFollows(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.hourly(f.start("a"), quick, simba.Durable())
		tick := time.Now().Add(30 * time.Minute)
		for _, want := range []jobs.Missed{jobs.MissedNone, jobs.MissedRuns} {
			f.wantRuns()
			must(f.Pause(ctx, "report", jobs.PauseOptions{}))
			time.Sleep(20 * time.Minute)
			if r := must(f.Resume(ctx, "report", jobs.ResumeOptions{})); r.Missed != want || !r.Next.Equal(tick) {
				t.Errorf("got %+v, want %s", r, want)
			}
			time.Sleep(time.Minute)
		}
		f.wantRuns("00:30/1")
	})
}

func TestRequestsDoNotReadOtherJobs(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		p := f.start("a")
		f.hourly(p, quick, simba.Durable())
		must(p.Once(ctx, "billing", "k", succeed))
		o := jobs.New(teststore.Observe(f.store, func(msg actor.Message) {
			_, lists := msg.(*backend.ListNotesRequest)
			if r, ok := msg.(*backend.InspectRequest); lists || ok && len(r.Names) == 0 {
				t.Errorf("%T goes through all records", msg)
			}
		}), options("bob")...)
		must(o.Run(ctx, "report", jobs.RunOptions{Wait: true}))
		for _, name := range []string{"report", "billing", "new"} {
			must(o.Pause(ctx, name, jobs.PauseOptions{}))
			must(o.Cancel(ctx, name, jobs.CancelOptions{}))
			must(o.Resume(ctx, name, jobs.ResumeOptions{SkipMissed: true}))
		}
	})
}

func TestForgetFreesTheSpace(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		names := []string{"hooks"}
		for i := range backend.MaxBatch + 1 {
			names = append(names, job.KeyName("hooks", fmt.Sprint(i)))
		}
		session := must(f.store.Open(ctx, time.Minute, "a")).Session
		for _, name := range names {
			o := must(f.store.Acquire(ctx, session, []string{name}, backend.Each))[0]
			must(f.store.WriteNotes(ctx, session, []backend.NoteWrite{{
				Lease: backend.Lease{Name: name, Token: o.Token},
				Note:  backend.Note{Version: 1, Text: "checkpoint eA=="}, Lifetime: time.Hour,
			}}))
		}
		must(0, f.store.CloseSession(ctx, session))
		var steps []jobs.ForgetProgress
		progress := func(p jobs.ForgetProgress) { steps = append(steps, p) }
		removed := must(f.Forget(ctx, "hooks", jobs.ForgetOptions{Progress: progress}))
		last := jobs.ForgetProgress{Removed: len(names), Freeing: true}
		if removed != len(names) || steps[0].Freeing || steps[0].Removed >= removed || steps[len(steps)-1] != last {
			t.Errorf("removed %d notes in the steps %v", removed, steps)
		}
		for _, name := range names {
			if e := must(f.store.ReadNotes(ctx, []string{name}))[0]; e.Note.Version != 0 {
				t.Fatalf("the store still has %+v", e)
			}
		}
	})
}

func TestForgetKeyLeavesAnOpenKeyAlone(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		p := f.start("a")
		var loaded string
		work := func(ctx context.Context, term *simba.Term) error {
			loaded = string(must(term.LoadCheckpoint(ctx)))
			return errors.Join(term.SaveCheckpoint(ctx, []byte("row 7")), failing(ctx))
		}
		p.Once(ctx, "import", "k", work)
		wantError(t, f.ForgetKey(ctx, "import", "k"), jobs.ErrNotFound)
		if p.Once(ctx, "import", "k", work); loaded != "row 7" {
			t.Errorf("the next run has loaded %q", loaded)
		}
	})
}
