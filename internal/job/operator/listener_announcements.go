package operator

import (
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// announcements follows the note of [job.RequestsName], in which an operator names a control before it
// changes that control. If several operators did so between two polls, the note of recentName has
// the controls in between.
//
// Invariant: each control that was announced before last has been marked as stale after its
// change, or is in gap. The control in last may still change, so each poll reads it.
type announcements struct {
	last    backend.Note
	gap     versions // the announcements whose controls are not known yet
	skipped bool     // reads have failed, and their controls were not kept as stale
}

// versions is a range of versions, with both ends. The zero value is empty.
type versions struct{ first, last uint64 }

func (a *announcements) haveGap() bool { return a.gap != versions{} }

// names returns the notes that the next call must read for follow.
func (a *announcements) names() []string {
	if a.haveGap() {
		return []string{recentName, job.RequestsName}
	}
	return []string{job.RequestsName}
}

// skip makes the next successful call mark all controls.
func (a *announcements) skip() { a.gap, a.skipped = versions{}, true }

// follow marks the controls that may have changed, given the notes of names.
func (a *announcements) follow(entries []backend.NoteEntry, s *subscribers) {
	if a.haveGap() {
		s.markStaleIf(parseRecent(entries[0].Note.Text).announcedIn(a.gap))
		a.gap = versions{}
	}
	now := entries[len(entries)-1].Note
	switch missed := (versions{a.last.Version + 1, now.Version - 1}); {
	case now == a.last && !a.skipped:
	case a.skipped, now.Version <= a.last.Version, now.Version-a.last.Version > maxRecent:
		s.markAllStale()
	default:
		s.markStale(a.last.Text)
		s.markStale(now.Text)
		if missed.first <= missed.last {
			a.gap = missed
		}
	}
	a.last, a.skipped = now, false
}
