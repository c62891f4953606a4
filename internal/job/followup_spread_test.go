package job

import (
	"fmt"
	"testing"
	"time"
)

func TestSpreadPausesKeepTheirLimits(t *testing.T) {
	const jobs, attempts = 100, 9
	plain := RetryPolicy{Attempts: attempts, Backoff: 10 * time.Second, Longest: time.Hour}
	for _, hasDeadline := range []bool{false, true} {
		distinct := map[time.Duration]bool{}
		for i := range jobs {
			p := plain
			p.Name, p.Spreads, p.HasDeadline = fmt.Sprint("set.", i), true, hasDeadline
			var delay time.Duration // compared with plain pauses
			for attempt := 1; attempt < attempts; attempt++ {
				s := Setback{Attempt: attempt, TimeLeft: Unlimited, MaxPause: Unlimited}
				pause := p.FollowUp(s).Pause
				delay += pause - plain.FollowUp(s).Pause
				distinct[pause] = true
				if pause < p.Backoff || pause > 32*p.Backoff || hasDeadline && delay > 0 {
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
