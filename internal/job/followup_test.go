package job

import (
	"testing"
	"time"
)

func TestFollowUp(t *testing.T) {
	const minute = time.Minute
	none := Advice{}
	permanent := Advice{Permanent: true, Pause: minute}
	anHour := Advice{Pause: time.Hour}
	for _, tt := range []struct {
		rule     string
		attempts int
		setback  Setback
		want     Decision
	}{
		{"without retries, nothing follows", 0, Setback{1, 0, Unlimited, Unlimited, none, Deaths{}, 0, 0}, Decision{Step: MoveOn}},
		{"the first pause is the back-off", 3, Setback{1, 0, Unlimited, Unlimited, none, Deaths{}, 0, 0}, Decision{Retry, minute}},
		{"the pause doubles", 3, Setback{2, 0, Unlimited, Unlimited, none, Deaths{}, 0, 0}, Decision{Retry, 2 * minute}},
		{"up to 32 times the back-off", 9, Setback{8, 0, Unlimited, Unlimited, none, Deaths{}, 0, 0}, Decision{Retry, 32 * minute}},
		{"the last attempt ends the tick", 3, Setback{3, 0, Unlimited, Unlimited, none, Deaths{}, 0, 0}, Decision{Step: GiveUpSpent}},
		{"handovers do not count", 3, Setback{3, 2, Unlimited, Unlimited, none, Deaths{}, 0, 0}, Decision{Retry, minute}},
		{"except with a limit of one", 1, Setback{1, 1, Unlimited, Unlimited, none, Deaths{}, 0, 0}, Decision{Step: GiveUpSpent}},
		{"or beyond all limits", 3, Setback{MaxAttempts, MaxAttempts, Unlimited, Unlimited, none, Deaths{}, 0, 0}, Decision{Step: GiveUpSpent}},
		{"a retry may start at the last moment", 3, Setback{1, 0, minute, Unlimited, none, Deaths{}, 0, 0}, Decision{Retry, minute}},
		{"and no later", 3, Setback{1, 0, minute - 1, Unlimited, none, Deaths{}, 0, 0}, Decision{Step: GiveUpLate}},
		{"a later term waits for the rest", 3, Setback{1, 0, time.Second, time.Second, none, Deaths{}, 0, 0}, Decision{Retry, time.Second}},
		{"a permanent error ends the tick", 3, Setback{1, 0, Unlimited, Unlimited, permanent, Deaths{}, 0, 0}, Decision{Step: GiveUpPermanent}},
		{"but not without retries", 0, Setback{1, 0, Unlimited, Unlimited, permanent, Deaths{}, 0, 0}, Decision{Step: MoveOn}},
		{"the run may choose the pause", 3, Setback{2, 0, Unlimited, Unlimited, anHour, Deaths{}, 0, 0}, Decision{Retry, time.Hour}},
		{"which adds no attempt", 3, Setback{3, 0, Unlimited, Unlimited, anHour, Deaths{}, 0, 0}, Decision{Step: GiveUpSpent}},
		{"and no time", 3, Setback{1, 0, minute, Unlimited, anHour, Deaths{}, 0, 0}, Decision{Step: GiveUpLate}},
		{"and has a limit", 3, Setback{1, 0, Unlimited, Unlimited, Advice{Pause: Unlimited}, Deaths{}, 0, 0}, Decision{Retry, 24 * time.Hour}},
	} {
		policy := RetryPolicy{Attempts: tt.attempts, Backoff: minute, Longest: 24 * time.Hour}
		if got := policy.FollowUp(tt.setback); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.rule, got, tt.want)
		}
	}
}
