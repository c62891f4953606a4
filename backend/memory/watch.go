//deterministic:ignore it implements Watch for the store of a real process

package memory

import (
	"context"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// watch is one call of [Store.Watch].
type watch struct {
	set  *backend.NameSet
	wake chan struct{} // has a buffer of one

	// Guarded by the store's lock:
	freed      []string      // names that were freed since the last call of newlyVacant
	nextExpiry actor.Instant // the first instant at which a session that owns one of the names may expire
}

// report makes Watch report a name if it is in the set. The caller holds the store's lock.
func (w *watch) report(name string) {
	if w.set.Has(name) {
		w.freed = append(w.freed, name)
		w.signal()
	}
}

// signal wakes Watch. It never blocks: one pending signal is enough.
func (w *watch) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// Watch implements [backend.Watcher]. It reports at once the names that a session releases, and those of a
// session that is closed or expires. For expiry it uses a Go timer, which is late after the machine was
// asleep, and which does not follow a clock set by [WithClock] that differs from real time.
func (s *Store) Watch(ctx context.Context, set *backend.NameSet, vacated func(names ...string)) error {
	w := &watch{set: set, wake: make(chan struct{}, 1), nextExpiry: actor.MaxInstant}
	s.mu.Lock()
	s.watches[w] = struct{}{}
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.watches, w)
		s.mu.Unlock()
	}()

	timer := time.NewTimer(time.Hour) // each round resets it
	defer timer.Stop()
	for serial := uint64(0); ; {
		joined, latest, changed := set.Joined(serial)
		serial = latest
		vacant, wait := s.newlyVacant(w, joined)
		if len(vacant) > 0 {
			vacated(vacant...)
		}
		timer.Reset(wait)
		select {
		case <-ctx.Done():
			return nil
		case <-w.wake:
		case <-timer.C:
		case <-changed:
		}
	}
}

// newlyVacant returns the names that have become vacant since the last call, and those names in joined that are vacant
// now. Names that the client's session has got from their queues count as vacant. wait is the time until another name may become vacant because its owner expires.
func (s *Store) newlyVacant(w *watch, joined []string) (vacant []string, wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.clock.Now()
	for _, name := range joined {
		if w.set.Observed(name) {
			w.freed = append(w.freed, name) // it may have changed hands before it was watched
		}
	}
	check := joined
	if !now.Before(w.nextExpiry) { // the owner of any name may have expired
		w.nextExpiry = actor.MaxInstant
		check, _ = w.set.Names()
	}
	vacant, next := s.model.Available(now, w.set.Session(), check)
	w.nextExpiry = min(w.nextExpiry, next)
	vacant = append(w.freed, vacant...)
	w.freed = nil
	return vacant, w.nextExpiry.Sub(now)
}
