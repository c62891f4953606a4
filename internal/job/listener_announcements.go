package job

import "github.com/simba-go/simba/backend"

// announcements follows the note of [RequestsName], in which an operator names a control before it
// changes that control.
//
// Invariant: each control that was announced before last has been marked as stale after its
// change. The control in last may still change, so each poll reads it.
type announcements struct {
	last    backend.Note
	skipped bool // gates were served without a read
}

// follow marks the controls that may have changed, given the current note.
func (a *announcements) follow(now backend.Note, s *subscribers) {
	switch {
	case a.skipped:
		s.markAllStale()
	case now == a.last:
	case now.Version == a.last.Version+1:
		s.markStale(a.last.Text)
		s.markStale(now.Text)
	default:
		s.markAllStale()
	}
	a.last, a.skipped = now, false
}
