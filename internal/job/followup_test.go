package job

import (
	"cmp"
	"testing"
	"time"
)

func TestFollowUp(t *testing.T) {
	const minute = time.Minute
	permanent := Advice{Permanent: true, Pause: minute}
	anHour := Advice{Pause: time.Hour}
	for _, tt := range []struct {
		rule     string
		attempts int
		setback  Setback // TimeLeft and MaxPause are Unlimited by default
		want     Decision
	}{
		{"without retries, nothing follows", 0, Setback{Attempt: 1}, Decision{Step: MoveOn}},
		{"the first pause is the back-off", 3, Setback{Attempt: 1}, Decision{Retry, minute}},
		{"the pause doubles", 3, Setback{Attempt: 2}, Decision{Retry, 2 * minute}},
		{"up to 32 times the back-off", 9, Setback{Attempt: 8}, Decision{Retry, 32 * minute}},
		{"the last attempt ends the tick", 3, Setback{Attempt: 3}, Decision{Step: GiveUpSpent}},
		{"handovers do not count", 3, Setback{Attempt: 3, Handovers: 2}, Decision{Retry, minute}},
		{"except with a limit of one", 1, Setback{Attempt: 1, Handovers: 1}, Decision{Step: GiveUpSpent}},
		{"or beyond all limits", 3, Setback{Attempt: MaxAttempts, Handovers: MaxAttempts}, Decision{Step: GiveUpSpent}},
		{"a retry may start at the last moment", 3, Setback{Attempt: 1, TimeLeft: minute}, Decision{Retry, minute}},
		{"and no later", 3, Setback{Attempt: 1, TimeLeft: minute - 1}, Decision{Step: GiveUpLate}},
		{"a later term waits for the rest", 3, Setback{Attempt: 1, TimeLeft: time.Second, MaxPause: time.Second}, Decision{Retry, time.Second}},
		{"a permanent error ends the tick", 3, Setback{Attempt: 1, Advice: permanent}, Decision{Step: GiveUpPermanent}},
		{"but not without retries", 0, Setback{Attempt: 1, Advice: permanent}, Decision{Step: MoveOn}},
		{"the run may choose the pause", 3, Setback{Attempt: 2, Advice: anHour}, Decision{Retry, time.Hour}},
		{"which adds no attempt", 3, Setback{Attempt: 3, Advice: anHour}, Decision{Step: GiveUpSpent}},
		{"and no time", 3, Setback{Attempt: 1, TimeLeft: minute, Advice: anHour}, Decision{Step: GiveUpLate}},
		{"and has a limit", 3, Setback{Attempt: 1, Advice: Advice{Pause: Unlimited}}, Decision{Retry, 24 * time.Hour}},
		{"eight deaths end the tick", 20, Setback{Attempt: 8, Deaths: Deaths{Total: 8}}, Decision{Step: GiveUpSpent}},
		{"those of earlier ticks do not", 20, Setback{Attempt: 7, Deaths: Deaths{InRow: 15, Total: 7, Before: 8}}, Decision{Retry, 32 * minute}},
	} {
		tt.setback.TimeLeft = cmp.Or(tt.setback.TimeLeft, Unlimited)
		tt.setback.MaxPause = cmp.Or(tt.setback.MaxPause, Unlimited)
		policy := RetryPolicy{Attempts: tt.attempts, Backoff: minute, Longest: 24 * time.Hour}
		if got := policy.FollowUp(tt.setback); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.rule, got, tt.want)
		}
	}
}
