package backendtest

import (
	"fmt"

	"github.com/simba-go/simba/backend"
)

// Calls of one session for the same name can overlap: a lock gives up while its call is under way, and the next lock of the client begins at
// once. The store must carry them out as if one came after the other.

// overlapRounds is how often the checks let the calls overlap.
const overlapRounds = 30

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
