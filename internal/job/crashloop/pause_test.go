package crashloop_test

import (
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/schedule/jobs"
)

func TestAFatalTaskIsSlowedAndNeverGivenUp(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.startAndKill(3)
		f.wantLines(hint, 0)
		for _, seconds := range []time.Duration{40, 80, 160, 320, 320, 320, 320} {
			pause := seconds * time.Second
			f.replace(f.next(pause, pause+40*time.Second+takeover).by)
		}
		f.wantLines(hint, 7)
		f.wantLines("deaths=9", 1)
	})
}

func TestJobsShowsTheTaskUntilItHasWorkedForAMinute(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.reachPause()
		j := f.job()
		if j.State != jobs.Failed || j.Leader == "" || j.FailedBy != "" ||
			!strings.Contains(j.Error, hint) || !strings.Contains(j.Reason, "simba stepdown mailer") {
			f.Errorf("during the pause, got %+v", j)
		}
		f.next(time.Until(j.Next), time.Until(j.Next)+time.Second)
		time.Sleep(50 * time.Second)
		if j := f.job(); j.State != jobs.Failed || !j.Next.IsZero() {
			f.Errorf("on probation, got %+v", j)
		}
		time.Sleep(20 * time.Second)
		if j := f.job(); j.NeedsAttention() {
			f.Errorf("after a minute, got %+v", j)
		}
	})
}

func TestThePauseKeepsItsEndWhenItsTermEnds(t *testing.T) {
	for name, endTerm := range map[string]func(f *fleet){
		"crash":      func(f *fleet) { f.replace(f.newest()) },
		"lost lease": func(f *fleet) { f.cluster.RemoveLease("mailer") },
		"Close": func(f *fleet) {
			began := time.Now()
			if err := f.newest().Close(f.Context()); err != nil || time.Since(began) > 100*time.Millisecond {
				f.Errorf("Close has returned %v after %v", err, time.Since(began))
			}
			f.add()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				f.reachPause()
				before := f.job()
				endTerm(f)
				f.next(time.Until(before.Next)-time.Second, time.Until(before.Next)+time.Second)
				if got := f.job().LastFailure; !got.Equal(before.LastFailure) {
					f.Errorf("the last failure has moved from %v to %v", before.LastFailure, got)
				}
				f.wantDeaths(3)
				f.wantLines("a task failed", 0)
			})
		})
	}
}

func TestAnOperatorEndsThePause(t *testing.T) {
	for name, command := range map[string]func(f *fleet){
		"stepdown": func(f *fleet) { must(f.operator.StepDown(f.Context(), "mailer", jobs.StepDownOptions{})) },
		"pause and resume": func(f *fleet) {
			must(f.operator.Pause(f.Context(), "mailer", jobs.PauseOptions{}))
			must(f.operator.Resume(f.Context(), "mailer", jobs.ResumeOptions{}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				f.reachPause()
				command(f)
				f.replace(f.next(0, 6*time.Second).by)
				f.next(80*time.Second, 120*time.Second+takeover) // it was still fatal
			})
		})
	}
}
