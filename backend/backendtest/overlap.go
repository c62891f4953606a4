package backendtest

import (
	"fmt"

	"github.com/simba-go/simba/backend"
)

// Calls of one session for the same name can overlap: a lock gives up while its call is under way, and the next lock of the client begins at
// once. The store must carry them out as if one came after the other.

// overlapRounds is how often the checks let the calls overlap.
const overlapRounds = 30

// Overlapping calls give a session one place in a queue. With two, its release would pass the lease
// back to it, and the other sessions would wait for a lease that no caller uses.
func queueIsJoinedOnce(s *suite) {
	const rounds = 10
	if s.config.NoQueues {
		s.Skip("the store has no queues")
	}
	c := s.clients(2)
	names := []string{"a", "b", "c", "d", "e", "f"} // a longer call is more likely to overlap
	for range rounds {
		first := c[0].acquire(backend.Each, names...)
		c[0].tokens(first)
		c[1].acquire(backend.Each, names...) // a driver may take a different path for names that it has found held
		s.parallel(4, func(int) error {
			_, err := c[1].tryAcquire(backend.EachOrQueue, names...)
			return err
		})
		c[0].release(wins(first)...)
		var leases []backend.Lease // not from Acquire, which may remove a second place
		for _, h := range s.inspect(names...) {
			if h.Session != c[1].id {
				s.Fatalf("after the release of %q, its holder is %+v; want the session in the queue, %q", h.Name, h, c[1].id)
			}
			leases = append(leases, backend.Lease{Name: h.Name, Token: h.Token})
		}
		c[1].release(leases...)
		for _, h := range s.inspect(names...) {
			if h.Held {
				s.Fatalf("a session joined the queue of %q with overlapping calls, got the lease and released it; "+
					"now the holder is %+v, want none: a session has one place in a queue", h.Name, h)
			}
		}
	}
}

// A call that leaves a queue does not remove the lease that another call of the session has just won.
func leavingKeepsAWin(s *suite) {
	c := s.clients(2)
	for range overlapRounds {
		lease := backend.Lease{Name: "a", Token: c[0].win("a")}
		c[1].queue("a")
		won := make([]uint64, 5)
		s.parallel(len(won), func(i int) error {
			if i == 1 {
				if err := c[0].tryRelease(lease); err != nil {
					return err
				}
			}
			outcomes, err := c[1].tryAcquire([]backend.Mode{backend.Each, backend.EachOrQueue}[i%2], "a")
			if err == nil && outcomes[0].Won {
				won[i] = outcomes[0].Token
			}
			return err
		})
		token := c[1].win("a")
		for _, earlier := range won {
			if earlier != 0 && earlier != token {
				s.Fatalf("R30: a session won %q with token %d while another call left the queue, and then with token %d; want the same lease", "a", earlier, token)
			}
		}
		c[1].free("a", token)
	}
}

// A repeated release does not remove the lease that another call of the session has won after the first release.
func repeatedReleaseKeepsAWin(s *suite) {
	c := s.open()
	token := c.win("a")
	for range overlapRounds {
		old := backend.Lease{Name: "a", Token: token}
		s.parallel(6, func(i int) error {
			if i == 1 {
				_, err := c.tryRenew(0, true)
				return err
			}
			if err := c.tryRelease(old); err != nil || i > 0 {
				return err
			}
			outcomes, err := c.tryAcquire(backend.Each, "a")
			if err != nil {
				return err
			}
			if token = outcomes[0].Token; !outcomes[0].Won || token <= old.Token {
				return fmt.Errorf("R19: after the release of %+v, Acquire returned %+v; want a win with a greater token", old, outcomes[0])
			}
			return c.tryRelease(old)
		})
		c.expectOwner(s.holder("a"), "a", token)
	}
}
