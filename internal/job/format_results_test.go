package job

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/simba-go/simba/backend"
)

// A text that is too long keeps what has failed, and the last line of the output.
func TestShortenKeepsBothEnds(t *testing.T) {
	long := "exit code 3: " + strings.Repeat("é\"", 2000) + "disk full"
	text, _ := Summary{Name: "a", Failure: 1, Error: long, FailedBy: long, FailedKey: long}.Apply("")
	s, _ := ParseSummary(text)
	if len(text) > backend.MaxNote || len(text) < backend.MaxNote*3/4 {
		t.Errorf("the note has %d bytes; want it almost full", len(text))
	}
	for _, got := range []string{s.Error, s.FailedBy, s.FailedKey} {
		if !strings.HasPrefix(got, "exit code 3: ") || !strings.HasSuffix(got, "disk full") {
			t.Errorf("got %q", got)
		}
	}
	for size := range 40 {
		if got := Shorten("\xff"+long, size); len(got) > size || !utf8.ValidString(got) {
			t.Errorf("for %d bytes, got %q", size, got)
		}
	}
}

func TestSummaryAddsResults(t *testing.T) {
	failure := Summary{Failure: 5, Error: "full", FailedBy: "web-1", FailedKey: "k"}
	for _, test := range []struct {
		rule              string
		results           []Summary
		failing, obsolete bool // at 100
	}{
		{"a later success resolves a failure", []Summary{failure, {Success: 6}}, false, false},
		{"an earlier one does not", []Summary{failure, {Success: 4}}, true, false},
		{"a tie ends with the failure", []Summary{{Success: 5}, failure}, true, false},
		{"a tie ends with the success", []Summary{{Success: 5}, failure, {Success: 5}}, false, false},
		{"all keys have expired", []Summary{failure, {Success: 6, Expires: 100}}, false, true},
		{"one key is still kept", []Summary{{Success: 1, Expires: 101}, {Success: 2, Expires: 9}}, false, false},
		{"one key has no end", []Summary{{Success: 1}, {Success: 2, Expires: 9}}, false, false},
		{"a failure outlasts the keys", []Summary{{Success: 1, Expires: 9}, failure}, true, false},
	} {
		text := ""
		for _, result := range test.results {
			text, _ = result.Apply(text)
		}
		s, _ := ParseSummary(text)
		if s.IsFailing() != test.failing || s.IsObsolete(100) != test.obsolete {
			t.Errorf("%s: got %s", test.rule, text)
		}
		if s.Failure != 0 && (s.FailedBy != "web-1" || s.FailedKey != "k" || s.Error != "full") {
			t.Errorf("%s: the failure has lost its details: %s", test.rule, text)
		}
	}
}

// A record without a zone still shows its period.
func TestPeriodOfARun(t *testing.T) {
	for value, want := range map[Checkpoint]string{
		`{"key":"2027-01-31T20:30:00_24h0m0s","at":"2027-01-31T20:31:00+01:00"}`: "2027-01-31T19:30:00Z 24h0m0s",
		`{"key":"2027-01-31T19:30:00_10m0s","at":"2027-01-31T20:31:00+01:00"}`:   "2027-01-31T19:30:00Z 10m0s",
		`{"key":"x_1h"}`: "0001-01-01T00:00:00Z 0s",
	} {
		text := CheckpointText(value)
		run, ok := ParsePeriodRun(text)
		start, length := run.Period()
		if got := start.Format(time.RFC3339) + " " + length.String(); !ok || got != want {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}
}

func TestInvalidSummaryIsEmpty(t *testing.T) {
	if got, ok := ParseSummary(`{"name":"job","success":"1"}`); ok || got != (Summary{}) {
		t.Errorf("an invalid summary is %+v, %t", got, ok)
	}
}
