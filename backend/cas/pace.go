package cas

import (
	"context"
	"time"

	"github.com/simba-go/simba/backend/internal/fanout"
)

const (
	// firstPlaces is the number of calls that paced has in flight at first. It never allows fewer.
	firstPlaces = 4
	// minPrompt is the time limit of a prompt call if the leases are very short.
	minPrompt = 250 * time.Millisecond
)

// paced is like parallel, for work that must leave room for renewals and records. It begins with a
// few calls at a time, and makes more while they are prompt.
func (s *Store) paced(n int, f func(i int) error) error {
	limit := max(minPrompt, s.shortestLease()/16)
	window := fanout.NewWindow(fanout.WindowConfig{Least: firstPlaces, Most: maxParallel, MaxTime: limit, MaxDelay: limit / 2})
	return parallel(n, func(i int) error {
		return window.Do(context.Background(), func() error { return f(i) })
	})
}

// shortestLease returns the shortest lease of the store's sessions, or 0 if it has none.
func (s *Store) shortestLease() (shortest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sess := range s.sessions {
		if shortest == 0 || sess.lease < shortest {
			shortest = sess.lease
		}
	}
	return shortest
}
