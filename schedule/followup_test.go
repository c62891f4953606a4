package schedule

import (
	"testing"
	"time"
)

func TestFollowUp(t *testing.T) {
	const minute = time.Minute
	for _, tt := range []struct {
		rule     string
		attempts int
		setback  setback
		want     decision
	}{
		{"without retries, nothing follows", 0, setback{1, 0, unlimited, unlimited}, decision{step: moveOn}},
		{"the first pause is the back-off", 3, setback{1, 0, unlimited, unlimited}, decision{retry, minute}},
		{"the pause doubles", 3, setback{2, 0, unlimited, unlimited}, decision{retry, 2 * minute}},
		{"up to 32 times the back-off", 9, setback{8, 0, unlimited, unlimited}, decision{retry, 32 * minute}},
		{"the last attempt ends the tick", 3, setback{3, 0, unlimited, unlimited}, decision{step: giveUp}},
		{"handovers do not count", 3, setback{3, 2, unlimited, unlimited}, decision{retry, minute}},
		{"except with a limit of one", 1, setback{1, 1, unlimited, unlimited}, decision{step: giveUp}},
		{"or beyond all limits", 3, setback{maxAttempts, maxAttempts, unlimited, unlimited}, decision{step: giveUp}},
		{"a retry may start at the last moment", 3, setback{1, 0, minute, unlimited}, decision{retry, minute}},
		{"and no later", 3, setback{1, 0, minute - 1, unlimited}, decision{step: giveUpLate}},
		{"a later term waits for the rest", 3, setback{1, 0, time.Second, time.Second}, decision{retry, time.Second}},
	} {
		if got := followUp(Options{Attempts: tt.attempts, Backoff: minute}, tt.setback); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.rule, got, tt.want)
		}
	}
}
