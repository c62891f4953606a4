package human

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestParseTime(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2025, 1, 31, 12, 0, 0, 0, berlin)
	for want, texts := range map[string][]string{
		"2025-01-31T02:00:00Z": {
			"2025-01-31T02:00:00Z", "2025-01-31 02:00:00Z", "2025-01-31 03:00:00", "2025-01-31 03:00", "03:00:00",
		},
		"2025-01-31T03:00:00.25+01:00": {"2025-01-31T03:00:00.25+01:00"},
		"2024-10-27T02:30:00Z":         {"2024-10-27 03:30"},
		"2024-10-26T23:30:00Z":         {"2024-10-27 01:30"},
		"twice or never":               {"2024-10-27 02:30", "2024-03-31 02:30"},
		"want a date and a time": {
			"", "today", "2025-01-31", "2025-02-30 03:00", "120000", "@1738288800", "2025-01-31T03:00:00",
			"2025-01-31T03:00:00+25:00", "2025-01-31 03:00 CET",
		},
	} {
		for _, text := range texts {
			at, err := ParseTime(text, now)
			got := at.Format(time.RFC3339Nano)
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, want) {
				t.Errorf("%q: got %s, want %s", text, got, want)
			}
		}
	}
}
