package session

import (
	"cmp"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
)

// loss says when the store may last have lost notes, and whether it would in a crash.
type loss struct {
	at       actor.Instant // see [Snapshot.NotesLostAt]
	warnedAt actor.Instant // when the store has last warned of a loss, or zero

	notDurable error // see [backend.Grant.NotDurable]
}

// record notes a loss that has happened some time before now.
func (l *loss) record(now actor.Instant, ago time.Duration) {
	l.at = cmp.Or(now.Add(-ago), 1) // zero means none
}

// storeWarned passes a warning on. A store may repeat that of a loss with each renewal, so only the
// first of a series says when the loss has happened.
func (s *session) storeWarned(ctx actor.Context, m *backend.StoreWarning) {
	if m.Cause == "data" {
		if s.loss.warnedAt == 0 || ctx.Now().Sub(s.loss.warnedAt) > 2*s.Params.RenewInterval {
			s.loss.record(ctx.Now(), 0)
			s.publish()
		}
		s.loss.warnedAt = ctx.Now()
	}
	s.Sink(observe.StoreWarning(*m))
}
