package job

import (
	"fmt"
	"testing"
	"time"
)

func TestSpreadPausesKeepTheirLimits(t *testing.T) {
	const jobs, attempts = 100, 9
	plain := RetryPolicy{Attempts: attempts, Backoff: 10 * time.Second, Longest: time.Hour}
	for _, within := range []time.Duration{0, 15 * time.Minute} {
		distinct := map[time.Duration]bool{}
		for i := range jobs {
			p := plain
			p.Name, p.Spreads, p.Within = fmt.Sprint("set.", i), true, within
			var delay time.Duration // compared with plain pauses
			for attempt := 1; attempt < attempts; attempt++ {
				s := Setback{Attempt: attempt, TimeLeft: Unlimited, MaxPause: Unlimited}
				pause := p.FollowUp(s).Pause
				delay += pause - plain.FollowUp(s).Pause
				distinct[pause] = true
				if pause < p.Backoff || pause > 32*p.Backoff || within != 0 && delay > 0 {
					t.Fatalf("%+v: pause %d is %v, which ends %v later", p, attempt, pause, delay)
				}
			}
			if delay < 0 {
				t.Fatalf("%+v: the retries end %v early", p, -delay)
			}
		}
		if want := 2 + 4*jobs; len(distinct) != want { // all share the first and the longest
			t.Errorf("got %d different pauses, want %d", len(distinct), want)
		}
	}
}

func TestSpreadRetriesOutlastTheSameFaults(t *testing.T) {
	lastAttempt := func(p RetryPolicy, took time.Duration) (attempt int, at time.Duration) {
		for attempt = 1; ; attempt++ {
			next := p.FollowUp(Setback{
				Attempt: attempt, TimeLeft: p.Within - at - took, MaxPause: Unlimited, Began: at, Ended: at + took,
			})
			if next.Step != Retry {
				return attempt, at
			}
			at += took + next.Pause
		}
	}
	for within := time.Second; within < 20*time.Minute; within += time.Second {
		for _, took := range []time.Duration{0, time.Second, within / 10, within / 7, within / 5, within / 3, within / 2} {
			p := RetryPolicy{Attempts: 8, Backoff: 10 * time.Second, Longest: time.Hour, Within: within, Name: within.String()}
			wantAttempt, wantAt := lastAttempt(p, took)
			p.Spreads = true
			if attempt, at := lastAttempt(p, took); attempt != wantAttempt || at != wantAt {
				t.Fatalf("within %v, runs of %v: attempt %d at %v is the last, want %d at %v",
					within, took, attempt, at, wantAttempt, wantAt)
			}
		}
	}
}
