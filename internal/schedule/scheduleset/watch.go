package scheduleset

import (
	"maps"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/session"
)

// A set watches the unlisted jobs that a retirement has found with a holder. That process may exit
// with its old list, and then marks nothing.

// adjustWatches begins or ends the watch for each key of names.
func (s *set) adjustWatches(ctx actor.Context, names map[string]bool) {
	for _, name := range slices.Sorted(maps.Keys(names)) {
		switch isWanted := s.entries.unlisted[name]; {
		case isWanted && !s.watched[name]:
			s.watched[name] = true
			ctx.Send(s.Env.Session, session.Watch{Name: name, Watcher: ctx.Self(), ReadAt: s.retiringSince})
		case !isWanted && s.watched[name]:
			s.unwatch(ctx, name)
		}
	}
}

func (s *set) endWatches(ctx actor.Context) {
	for _, name := range slices.Sorted(maps.Keys(s.watched)) {
		s.unwatch(ctx, name)
	}
}

func (s *set) unwatch(ctx actor.Context, name string) {
	delete(s.watched, name)
	ctx.Send(s.Env.Session, session.Unwatch{Name: name, Watcher: ctx.Self()})
}
