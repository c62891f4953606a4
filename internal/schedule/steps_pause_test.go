package schedule

import (
	"testing"
	"time"
)

func TestPauseLeft(t *testing.T) {
	const now, interval = Moment(time.Hour), 10 * time.Minute
	for name, tt := range map[string]struct {
		when string
		next time.Duration // from now
		want time.Duration
	}{
		"the same interval":           {"every 10m0s", 4 * time.Minute, 4 * time.Minute},
		"a shorter one":               {"every 5m0s", 4 * time.Minute, 9 * time.Minute},
		"a longer one":                {"every 1h0m0s", 55 * time.Minute, 5 * time.Minute},
		"the leader's clock is ahead": {"every 10m0s", time.Hour, interval},
		"the pause is over":           {"every 1m0s", 0, 0},
		"the job had a Cron":          {"0 3 * * *", time.Minute, 0},
		"the interval is unreadable":  {"every day", time.Minute, 0},
		"the job had a Rate":          {"10m0s", time.Minute, 0},
	} {
		if got := (Record{When: tt.when, Next: now + Moment(tt.next)}).pauseLeft(now, interval); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}

func TestReportKeepsAPauseThatItsTermHasNotRead(t *testing.T) {
	old, _ := report{news: Record{When: "every 1h0m0s", Next: 500}}.Apply("")
	for keeps, want := range map[bool]Record{true: {When: "every 1h0m0s", Next: 500}, false: {When: "every 1m0s", Next: 7}} {
		text, _ := report{news: Record{When: "every 1m0s", Next: 7}, keepsTimes: keeps}.Apply(old)
		if got, _ := parseRecord(text); got.When != want.When || got.Next != want.Next {
			t.Errorf("keepsTimes %t: got %s", keeps, text)
		}
	}
}

func TestReportThatKeepsTheStoredTimesKeepsTheirZone(t *testing.T) {
	old := Record{When: "0 3 * * *", Zone: "Asia/Tokyo", Next: 500}.text()
	text, _ := report{news: Record{When: "every 1m0s", Next: 7}, keepsTimes: true}.Apply(old)
	if got, _ := parseRecord(text); got.When != "0 3 * * *" || got.Zone != "Asia/Tokyo" {
		t.Errorf("got %s", text)
	}
}
