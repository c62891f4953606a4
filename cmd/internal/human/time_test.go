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
			"2025-01-31T02:00:00Z", "2025-01-31t02:00z", "2025-01-31T03:00:00+0100", "2025-01-31 03:00:00+01:00",
			"2025-01-31T03:00+01:00", "2025-01-31 03:00:00+01", "2025-01-30 22:30:00 -03:30", "20250131T020000Z",
			"2025-01-31 02:00:00 UTC", "2025-01-31 03:00 UTC+1", "2025-01-31 11:00 Asia/Tokyo", "@1738288800",
			"2025-01-31T11:00:00+09:00[Asia/Tokyo]", "2025-01-31 11:00:00 +0900 JST", "2025-01-31 05:00:00 +0300 +03",
			"Fri, 31 Jan 2025 02:00:00 GMT", "Fri, 31 Jan 2025 03:00:00 +0100", "Fri Jan 31 03:00:00 CET 2025",
			"Fri Jan 31 03:00:00 AM CET 2025", "Fri 2025-01-31 03:00:00 CET", "2025-01-31 03:00", "03:00:00",
		},
		"2025-01-31T02:00:00.25Z": {"2025-01-31T03:00:00.25+01:00", "2025-01-31T03:00:00,250000000+01:00"},
		"2024-10-27T00:30:00Z":    {"2024-10-27 02:30 CEST"},
		"2024-10-27T01:30:00Z":    {"2024-10-27 02:30 CET"},
		"twice or never":          {"2024-10-27 02:30", "2024-03-31 02:30"},
		"may mean several zones":  {"2025-01-31 03:00 CST", "2025-01-31 03:00 CEST"},
		"unknown time zone":       {"2025-01-31 03:00 Europe/Bonn"},
		"want a date and a time": {
			"", "today", "2025-01-31", "2025-02-30 03:00Z", "120000", "@x", "2025-01-31 03:00 +25:00",
			"2025-01-31 03:00 +01 +02", "0000-01-01T00:00:00Z",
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
