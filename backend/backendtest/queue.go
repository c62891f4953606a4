package backendtest

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/backend"
)

// queue asks for a name that another session owns, and waits for it.
func (c *client) queue(name string) {
	c.Helper()
	if c.config.NoQueues {
		c.Skip("the store has no queues")
	}
	if o := c.acquire(backend.EachOrQueue, name)[0]; o.Won || !o.Queued || !o.Holder.Held {
		c.Fatalf("Acquire(%q) with EachOrQueue returned %+v; want a place in the queue behind the holder", name, o)
	}
}

// expectHandover checks that the session got name from the queue, with a token above last, and returns the token.
func (c *client) expectHandover(name string, last uint64) uint64 {
	c.Helper()
	h := c.holder(name)
	if h.Session != c.id {
		c.Fatalf("after the release of %q, its holder is %+v; want the first session in the queue, %q", name, h, c.id)
	}
	if h.Token <= last {
		c.Fatalf("R19: %q passed to a waiting session with token %d, want above %d", name, h.Token, last)
	}
	c.expectLeases(backend.Lease{Name: name, Token: h.Token})
	if token := c.win(name); token != h.Token {
		c.Fatalf("R30: a session that got %q with token %d from the queue asked again, and won it with token %d", name, h.Token, token)
	}
	return h.Token
}

// A released lease passes to the waiting sessions in the order in which they came.
func queueKeepsTheOrder(s *suite) {
	c := s.clients(4)
	token := c[0].win("a")
	for _, waiting := range c[1:] {
		waiting.queue("a")
	}
	c[1].queue("a") // it keeps its place
	c[0].free("a", token)
	token = c[1].expectHandover("a", token)
	c[0].queue("a")
	c[1].free("a", token)
	token = c[2].expectHandover("a", token)
	c[2].close()
	token = c[3].expectHandover("a", token)
	c[3].free("a", token)
	token = c[0].expectHandover("a", token)
	c[0].free("a", token)
	s.expectVacant("a")
}

// The store does not give a lease to a waiting session that has ended.
func queueSkipsEndedSessions(s *suite) {
	c := s.clients(3)
	token := c[0].win("a")
	c[1].queue("a")
	c[2].queue("a")
	c[1].close()
	c[0].free("a", token)
	token = c[2].expectHandover("a", token)
	last := s.open()
	last.queue("a")
	last.close()
	c[2].free("a", token)
	s.expectVacant("a")
}

// A session that asks again without EachOrQueue does not wait any more.
func queueCanBeLeft(s *suite) {
	for _, mode := range []backend.Mode{backend.Each, backend.AllOrNone} {
		c := s.clients(2)
		token := c[0].win("a")
		c[1].queue("a")
		if o := c[1].acquire(mode, "a")[0]; o.Won || o.Queued {
			s.Fatalf("Acquire(%q) by a session that waited returned %+v; want the holder, and no place in the queue", "a", o)
		}
		c[0].free("a", token)
		s.expectVacant("a")
	}
}

// If the owner of a name expires, the first waiting session gets the lease as soon as any session asks for it.
func queueSurvivesExpiry(s *suite) { askAfterExpiry(s, backend.Each) }

// The same holds if the session that asks joins the queue, whose length then stays the same.
func queueIsJoinedAfterExpiry(s *suite) { askAfterExpiry(s, backend.EachOrQueue) }

func askAfterExpiry(s *suite, mode backend.Mode) {
	owner, tokens := s.openExpiring("a", "b")
	c := s.clients(3)
	switch {
	case s.config.NoQueues:
		s.Skip("the store has no queues")
	case c[0].granted <= owner.granted:
		s.Skip("the store grants no session a longer lease than the one that expires")
	}
	vacant := "a" // after the owner has expired
	for _, waiting := range c[:2] {
		switch o := waiting.acquire(backend.EachOrQueue, "a")[0]; {
		case o.Won: // the machine is slow, and the owner has expired
			waiting.free("a", o.Token)
			return
		case o.Holder.Session == c[0].id && s.store.Advance == nil: // the owner has expired between the two calls
			vacant = "b"
		}
	}
	owner.expire(vacant)
	c[0].expectOwner(c[2].acquire(mode, "a")[0].Holder, "a", s.holder("a").Token)
	token := c[0].expectHandover("a", tokens[0])
	c[0].free("a", token)
	token = c[1].expectHandover("a", token)
	if mode == backend.EachOrQueue {
		c[1].free("a", token)
		c[2].expectHandover("a", token)
	}
}

// Watch reports a name to the client whose session got it, and not to the other clients that wait.
func watchReportsHandovers(s *suite) {
	if _, isActor := s.store.Driver.(*actorDriver); isActor && s.store.Peer == nil {
		s.Skip("the store has no Peer") // an actor may watch for only one session
	}
	c := s.clients(3)
	token := c[0].win("a")
	watches := []*runningWatch{s.watchWith(c[1].driver), s.watchWith(c[2].driver)}
	for i, w := range watches {
		w.set.SetSession(c[i+1].id)
		c[i+1].queue("a")
		w.set.Update([]string{"a"}, nil)
	}
	c[0].free("a", token)
	s.waitFor("Watch reports that the first waiting session got the lease", func() bool { return watches[0].count("a") > 0 })
	if n := watches[1].count("a"); n > 0 {
		s.Fatalf("Watch reported a release to a session that still waits, %d times", n)
	}
	c[1].free("a", c[1].expectHandover("a", token))
	s.waitFor("Watch reports that the second waiting session got the lease", func() bool { return watches[1].count("a") > 0 })
}

// Sessions that wait again and again get a lease one at a time, and all of them are served.
func queueUnderContention(s *suite) {
	const turns = 5
	if s.config.NoQueues {
		s.Skip("the store has no queues")
	}
	clients := s.clients(6)
	var owner atomic.Pointer[client]
	s.parallel(len(clients), func(i int) error {
		c := clients[i]
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(turns)*s.config.Patience)
		defer cancel()
		for turn := range turns {
			o := backend.Outcome{}
			for !o.Won {
				if ctx.Err() != nil {
					return fmt.Errorf("a waiting session did not get its turn %d of %d", turn+1, turns)
				}
				outcomes, err := c.tryAcquire(backend.EachOrQueue, "contended")
				if err != nil {
					return err
				}
				if o = outcomes[0]; !o.Won {
					time.Sleep(pollInterval)
				}
			}
			if !owner.CompareAndSwap(nil, c) {
				return fmt.Errorf("%q won the lease while another session owned it", c.id)
			}
			time.Sleep(pollInterval) // gives other sessions time to win it by mistake
			owner.Store(nil)
			if err := c.tryRelease(backend.Lease{Name: "contended", Token: o.Token}); err != nil {
				return err
			}
		}
		return nil
	})
}

// A session that asks for several names joins all queues in one step. So two such sessions are in the same order in all of
// them, and do not wait for each other.
func queuesAreJoinedTogether(s *suite) {
	const rounds = 20
	if s.config.NoQueues || s.config.OneByOne {
		s.Skip("the store has no queues, or cannot acquire several names in one step")
	}
	c := s.clients(3)
	for range rounds {
		token := c[0].win("b") // so that neither of the others gets all names at once
		names := [][]string{{"a", "b", "c"}, {"c", "b", "a"}}
		s.parallel(len(names), func(i int) error {
			_, err := c[1+i].tryAcquire(backend.EachOrQueue, names[i]...)
			return err
		})
		c[0].free("b", token)
		for range names { // the second session gets all names when the first one has released them
			id := s.holder("a").Session
			k := slices.IndexFunc(c, func(c *client) bool { return c.id == id })
			if k < 0 {
				s.Fatalf("no waiting session got %q after its release", "a")
			}
			owner := c[k]
			outcomes := owner.acquire(backend.EachOrQueue, names[0]...)
			if i := slices.IndexFunc(outcomes, func(o backend.Outcome) bool { return !o.Won }); i >= 0 {
				s.Fatalf("two sessions wait for each other: %q has %q and waits for %+v; "+
					"if the store takes names one at a time, as a cas.Store does, set Config.OneByOne", id, "a", outcomes[i])
			}
			owner.release(wins(outcomes)...)
		}
	}
}
