package notelist

import (
	"strings"

	"github.com/simba-go/simba/backend"
)

// Series returns the start that all names of a series share, or "" if name is in no series of q.
func Series(q backend.NoteQuery, name string) (start string) {
	for _, fold := range []string{q.Fold, q.AlsoFold} {
		if i := strings.Index(name, fold); fold != "" && i >= 0 {
			name = name[:i+len(fold)]
			start = name
		}
	}
	return start
}

// Skip returns a text that sorts behind the series of the last entry, and before all later names.
// It returns last, the last name that the page has covered, if that is greater or empty. The
// entries are in the byte order of their names.
func Skip(q backend.NoteQuery, entries []backend.NoteEntry, last string) string {
	if last == "" || len(entries) == 0 {
		return last
	}
	start := Series(q, entries[len(entries)-1].Name)
	if start == "" {
		return last
	}
	return max(last, start+"~") // no name has this character, or a greater one
}
