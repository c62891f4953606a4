package job

import (
	"slices"
	"testing"
)

func TestPeriodsOfARateNote(t *testing.T) {
	old := []RatePeriod{{Period: UnknownPeriod, Until: 9}}
	for text, want := range map[string][]RatePeriod{
		"rate 9":                          old,
		"rate 9 1:2:3 1:-2:3:4 1:2:x:4":   old,
		"rate 9 1:2:3:4 later -1:1:5:9:7": {{1, 2, 3, 4}, {-1, 1, 5, 9}},
	} {
		if got, ok := ParseRate(text); !ok || got.PaidAt != 9 || !slices.Equal(got.Periods, want) {
			t.Errorf("%q: got %+v and %v, want %+v", text, got, ok, want)
		}
	}
}
