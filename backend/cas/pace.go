package cas

import (
	"sync"
	"time"
)

const (
	// firstPlaces is the number of calls that paced has in flight at first. It never allows fewer.
	firstPlaces = 4
	// minPrompt is the time limit of a prompt call if the leases are very short.
	minPrompt = 250 * time.Millisecond
)

// paced is like parallel, for work that must leave room for renewals and records. It begins with a
// few calls at a time. A prompt call raises that number by one, and a slow call lowers it.
func (s *Store) paced(n int, f func(i int) error) error {
	limit := max(minPrompt, s.shortestLease()/16)
	p := pacer{prompt: limit, maxDelay: limit / 2}
	places := make(chan struct{}, firstPlaces+n) // has room for all that are ever added
	for range firstPlaces {
		places <- struct{}{}
	}
	return parallel(n, func(i int) error {
		<-places
		began := time.Now()
		err := f(i)
		for range p.placesAfter(time.Since(began)) {
			places <- struct{}{}
		}
		return err
	})
}

// pacer decides how many calls of paced are in flight. It is safe for concurrent use.
type pacer struct {
	maxDelay time.Duration // how much longer than the fastest call a prompt one may take

	mu     sync.Mutex
	prompt time.Duration // the time in which a call is prompt
	added  int           // places beyond firstPlaces
}

// placesAfter returns the number of calls that may begin after one that took this long.
func (p *pacer) placesAfter(took time.Duration) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.prompt = min(p.prompt, took+p.maxDelay)
	switch {
	case took < p.prompt:
		p.added++
		return 2
	case p.added > 0:
		p.added--
		return 0
	}
	return 1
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
