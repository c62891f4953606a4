package cas

import "time"

const (
	// firstPlaces is the number of calls that paced has in flight at first.
	firstPlaces = 4
	// minPrompt is a time in which a call is prompt, however short the leases are.
	minPrompt = 250 * time.Millisecond
)

// paced is like parallel, for work that must leave room for renewals and records. It begins with a
// few calls at a time, and allows one more for each that is prompt.
func (s *Store) paced(n int, f func(i int) error) error {
	prompt := max(minPrompt, s.shortestLease()/16)
	places := make(chan struct{}, firstPlaces+n) // has room for all that are ever added
	for range firstPlaces {
		places <- struct{}{}
	}
	return parallel(n, func(i int) error {
		<-places
		began := time.Now()
		err := f(i)
		places <- struct{}{}
		if time.Since(began) < prompt {
			places <- struct{}{}
		}
		return err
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
