package operator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
)

// recentOf returns the text after announcements of the controls "c1", "c2", ... with these versions.
func recentOf(versions ...uint64) (text string) {
	for _, v := range versions {
		text, _ = announcement{v, fmt.Sprint("c", v)}.Apply(text)
	}
	return text
}

func TestRecentListNamesMissedControlsOrAll(t *testing.T) {
	var many []uint64
	for v := range uint64(maxRecent + 2) {
		many = append(many, v+1)
	}
	const all = "c1 c2 c3 c4 c5"
	for _, c := range []struct {
		name, text string
		gap        versions
		want       string
	}{
		{"complete", recentOf(1, 2, 3, 4, 5), versions{2, 3}, "c2 c3"},
		{"both ends", recentOf(2, 3, 4), versions{2, 4}, "c2 c3 c4"},
		{"repeated write", recentOf(1, 2, 2, 3), versions{1, 1}, "c1"},
		{"an older operator in between", recentOf(1, 2, 4, 5), versions{2, 4}, all},
		{"an older operator at the end", recentOf(1, 2), versions{2, 3}, all},
		{"the oldest that is kept", recentOf(many...), versions{3, 3}, "c3"},
		{"dropped", recentOf(many...), versions{2, 3}, all},
		{"no note", "", versions{1, 1}, all},
		{"invalid", "recent x 1", versions{1, 1}, all},
	} {
		announced := parseRecent(c.text).announcedIn(c.gap)
		got := slices.DeleteFunc(strings.Fields(all), func(control string) bool { return !announced(control) })
		if strings.Join(got, " ") != c.want || len(c.text) > backend.MaxNote {
			t.Errorf("%s: got %v from %d bytes, want %s", c.name, got, len(c.text), c.want)
		}
	}
}

// This pins what other versions of Simba must find. SHA-256 of "abc" begins with ba7816bf.
func TestStoredFormatOfAnnouncements(t *testing.T) {
	text, _ := announcement{7, "abc"}.Apply("")
	if recentName != "simba.requests:simba.recent" || text != "recent 7 ba7816bf" {
		t.Errorf("got the note %q under the name %q", text, recentName)
	}
}
