package schedule

import (
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// FuzzRecord: a record that was accepted fits into a note again, with any error, and reads back.
func FuzzRecord(f *testing.F) {
	for _, text := range []string{"", "tick 1", `{"running":true}`, `{"attempt":-1}`, `{"plan":"a","tick":5,"attempt":2,"retry":9}`} {
		f.Add(text, strings.Repeat("\x00<\xff", 100))
	}
	f.Fuzz(func(t *testing.T, text, failure string) {
		want, _ := parseRecord(text)
		if want.Attempt < 1 && (want.Running || want.RetryAt != 0) {
			t.Errorf("%+v has an unfinished tick without an attempt", want)
		}
		want.Error = failure
		got, ok := parseRecord(want.text())
		got.Error, got.When, got.Zone = want.Error, want.When, want.Zone // these may be shortened
		got.Job, got.By, got.FailedBy = want.Job, want.By, want.FailedBy
		if !ok || got != want || len(want.text()) > backend.MaxNote {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestRecordDescribesItsSchedule(t *testing.T) {
	for when, want := range map[When]Record{
		Cron("0  3 * * *", "Europe/Berlin"): {When: "0 3 * * *", Zone: "Europe/Berlin"},
		Every(time.Minute):                  {When: "every 1m0s"},
		Rate(time.Hour):                     {When: "rate 1h0m0s"},
	} {
		plan, err := NewPlan("report", when, Options{Jitter: time.Second})
		if err != nil {
			t.Fatal(err)
		}
		r := Record{Retired: 1}
		r.describe("report", plan, 7)
		want.Writer, want.Volatile, want.Slack = 7, true, time.Second
		if got, ok := ParseRecord(r.text()); !ok || got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestSetRetiresOnlyItsOwnJobs(t *testing.T) {
	own := Record{Set: "customers", Success: 1}
	retired, _ := Retire{"customers", 5}.Apply(own.text())
	own.Retired = 5
	if got, _ := ParseRecord(retired); got != own {
		t.Errorf("got %+v, want %+v", got, own)
	}
	for _, text := range []string{"", "x", retired, Record{}.text(), Record{Set: "other"}.text()} {
		if _, changed := (Retire{"customers", 6}).Apply(text); changed {
			t.Errorf("%q was changed", text)
		}
	}
}
