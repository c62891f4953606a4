package drivertest

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

// LineUp makes n sessions wait for a name. serve passes the lease through them with two calls for
// each, and checks their order and their tokens. The last one keeps the lease.
func (c *Client) LineUp(n int) (serve func()) {
	owner := c.OpenSession(longLease)
	token := c.MustAcquire(owner, "name")
	waiting := make([]string, n)
	for i := range waiting {
		waiting[i] = c.OpenSession(longLease)
		c.MustQueue(waiting[i], "name")
	}
	return func() {
		for i, next := range waiting {
			c.MustRelease(owner, "name", token)
			o := c.TryAcquire(next, "name")
			if !o.Won || o.Token <= token {
				c.TB.Fatalf("session %d of the queue asked after the release of token %d, and got %+v", i, token, o)
			}
			owner, token = next, o.Token
		}
	}
}

// shortSession opens a session that owns a name or waits for it, and expires soon.
func (s *shared) shortSession(c *Client, name string) {
	Eventually(s, "a short session asks for a name before it expires", func() bool {
		grant, err := c.Driver.Open(c.Ctx, 2*time.Second, "")
		if err == nil {
			_, err = c.Driver.Acquire(c.Ctx, grant.Session, []string{name}, backend.EachOrQueue)
		}
		return err == nil
	})
}

// The lease passes to a session whose process has died. When that has expired, the next session is
// notified and gets the lease, whether or not a later one asks first. A newcomer that finds the
// expired owner gets its place in the queue.
func nextWaiterHasDied(s *shared) {
	c := s.connect(s.Addr)
	owner, next, last := c.OpenSession(longLease), c.OpenSession(longLease), c.OpenSession(longLease)
	tokens := make(map[string]uint64)
	for _, name := range []string{"asked", "quiet", "newcomer"} {
		tokens[name] = c.MustAcquire(owner, name)
		s.shortSession(c, name)
		c.MustQueue(next, name)
	}
	c.MustRelease(owner, "quiet", tokens["quiet"])
	c.MustRelease(owner, "newcomer", tokens["newcomer"])
	await := s.keepWatching(c, next, "asked", "quiet", "newcomer")
	c.MustRelease(owner, "asked", tokens["asked"])
	Eventually(s, "the next session gets the lease", func() bool {
		time.Sleep(50 * time.Millisecond)
		c.MustQueue(last, "asked")
		return c.Holder("asked").Session == next
	})
	await("newcomer")
	c.MustQueue(last, "newcomer")
	for name, token := range tokens {
		await(name)
		if tokens[name] = c.MustAcquire(next, name); tokens[name] <= token {
			s.Errorf("R19: token %d came after %d", tokens[name], token)
		}
	}
	c.MustRelease(next, "newcomer", tokens["newcomer"])
	if h := c.Holder("newcomer"); h.Session != last {
		s.Errorf("the holder is %+v, want the session that came after the expiry", h)
	}
}

// A different store closes the session of a process that has died, twice. The next session is notified.
func sessionOfDeadProcessIsClosed(s *shared) {
	dead, closer := s.connect(s.Addr), s.connect(s.Addr)
	session := dead.OpenSession(longLease)
	token := dead.MustAcquire(session, "name")
	next := s.connect(s.Addr).Enqueue("name", longLease)
	s.must(dead.Driver.(Store).Close()) // the session stays
	closer.MustClose(session)
	closer.MustClose(session)
	if got := next.ExpectTurn("name"); got <= token {
		s.Errorf("R19: token %d came after %d", got, token)
	}
}

// Each waiting session gets the lease without asking again, even if it begins to wait while the owner
// releases the lease or ends.
func noWaiterIsMissed(s *shared) {
	random := testseed.New(s.Name())
	c := s.connect(s.Addr)
	var running sync.WaitGroup
	end := time.Now().Add(2 * time.Second) // slow stores have fewer turns
	for range 6 {
		running.Go(func() {
			for turn := 0; turn < 3 || turn < 30 && time.Now().Before(end); turn++ {
				if err := takeTurn(s.within(Timeout), random, c.Driver); err != nil {
					s.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
}

func takeTurn(ctx context.Context, random testseed.Rand, d backend.Driver) error {
	grant, err := d.Open(ctx, longLease, "")
	if err != nil {
		return err
	}
	outcomes, err := d.Acquire(ctx, grant.Session, []string{"name"}, backend.EachOrQueue)
	for ; err == nil && !outcomes[0].Won; time.Sleep(5 * time.Millisecond) {
		var holders []backend.Holder
		if holders, err = d.Inspect(ctx, []string{"name"}); err == nil && holders[0].Session == grant.Session {
			outcomes, err = d.Acquire(ctx, grant.Session, []string{"name"}, backend.EachOrQueue) // for the token
		}
	}
	if err == nil && random.IntN(2) == 0 {
		err = d.Release(ctx, grant.Session, Won(outcomes))
	}
	return errors.Join(err, d.CloseSession(ctx, grant.Session))
}
