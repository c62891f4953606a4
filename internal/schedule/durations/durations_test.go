package durations

import (
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"0": 0, "90m": 90 * time.Minute, "1d": day, "2w": 14 * day, "1.5d": 36 * time.Hour, "+1d": day,
		"-1d12h": -36 * time.Hour, "1w2d3h4ms": 9*day + 3*time.Hour + 4*time.Millisecond, "12h1d": 36 * time.Hour,
	} {
		if got, err := Parse(text); got != want || err != nil {
			t.Errorf("%q: got %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "5", "d", "1d0", "1d2", "1dd", "1 d", "1day", "1d-1h", "--1d", "1y", "15251w", "15000w15000w"} {
		if got, err := Parse(text); err == nil {
			t.Errorf("%q: got %v, want an error", text, got)
		}
	}
}
