package schedule

import (
	"strings"
	"testing"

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
		if got.Error = failure; !ok || got != want || len(want.text()) > backend.MaxNote {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
