package notelist

import (
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// A machine without a hardware clock can complete a key in 1970, and then learn the time.
func TestUnlistedNoteOutlastsAWrongClock(t *testing.T) {
	lifetime := Lifetime(backend.NoteWrite{Unlisted: true})
	rest := time.Unix(0, 0).Add(lifetime).Sub(time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC))
	if !IsEndless(rest) {
		t.Errorf("in 2040, the note has %v left, which counts as a lifetime", rest)
	}
	if end := time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC).Add(lifetime); end.UnixMicro() > backend.MaxToken {
		t.Errorf("a note from 2100 ends at %v, which the stores refuse", end)
	}
}
