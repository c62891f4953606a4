package backendtest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/backend"
)

// A call with a cancelled context returns soon, with any result. It does not change leases from before.
func cancelledCallsReturn(s *suite) {
	c := s.open()
	token := c.win("a")
	lease := backend.Lease{Name: "a", Token: token}
	cancelled, cancel := context.WithCancel(context.Background())
	cancel()
	calls := map[string]func() error{
		"Open":         func() error { _, err := c.driver.Open(cancelled, longLease, ""); return err },
		"Renew":        func() error { _, err := c.driver.Renew(cancelled, c.id, 0, true); return err },
		"Acquire":      func() error { _, err := c.driver.Acquire(cancelled, c.id, []string{"b"}, backend.Each); return err },
		"Inspect":      func() error { _, err := c.driver.Inspect(cancelled, []string{"a"}); return err },
		"Release":      func() error { return c.driver.Release(cancelled, c.id, []backend.Lease{{Name: "b", Token: 1}}) },
		"CloseSession": func() error { return c.driver.CloseSession(cancelled, "no-such-session") },
	}
	for name, call := range calls {
		if errors.Is(s.returns(name, call), backend.ErrExpired) {
			s.Fatalf("%s with a cancelled context returned ErrExpired for a session that is alive", name)
		}
	}
	c.expectOwner(s.holder("a"), "a", token)
	c.release(lease)
}

// After a call that was given up, the next renewal lists the leases that the session owns, and releasing them frees all
// names.
func renewalRevealsUnknownOutcomes(s *suite) {
	c := s.open()
	names := numbered("unknown-%d", 20)
	for range 10 {
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(s.random.IntN(2000))*time.Microsecond)
		outcomes, err := c.driver.Acquire(ctx, c.id, names, backend.Each)
		cancel()
		if errors.Is(err, backend.ErrExpired) {
			s.Fatalf("Acquire that was given up returned ErrExpired for a session that is alive")
		}
		leases := c.renew().Leases
		if err == nil && len(leases) != len(outcomes) {
			s.Fatalf("Acquire won %d names, but the renewal lists %d leases", len(outcomes), len(leases))
		}
		for _, l := range leases {
			c.expectOwner(s.holder(l.Name), l.Name, l.Token)
		}
		c.release(leases...)
		// The store may carry out a call that was given up after a later one.
		s.waitFor("R25: all names are vacant after the session released the leases that its renewals list", func() bool {
			for _, h := range s.inspect(names...) {
				if h.Held {
					c.release(c.renew().Leases...)
					return false
				}
			}
			return true
		})
	}
}

func numbered(format string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf(format, i)
	}
	return names
}

func (s *suite) clients(n int) []*client {
	s.Helper()
	clients := make([]*client, n)
	for i := range clients {
		clients[i] = s.open()
	}
	return clients
}

// Of sessions that acquire a free name at the same moment, exactly one wins.
func oneWinner(s *suite) {
	const rounds = 8
	clients, names := s.clients(8), numbered("name-%d", 10)
	last := make(map[string]uint64)
	for range rounds {
		got := make([][]backend.Outcome, len(clients))
		s.parallel(len(clients), func(i int) (err error) {
			shuffled := s.shuffle(names)
			got[i], err = clients[i].tryAcquire(backend.Each, shuffled...)
			return err
		})
		winner := make(map[string]*client)
		token := make(map[string]uint64)
		for i, outcomes := range got {
			for _, o := range outcomes {
				switch {
				case !o.Won:
				case winner[o.Name] != nil:
					s.Fatalf("both %q and %q won %q", winner[o.Name].id, clients[i].id, o.Name)
				case o.Token <= last[o.Name]:
					s.Fatalf("R19: token %d of %q came after token %d", o.Token, o.Name, last[o.Name])
				default:
					winner[o.Name], token[o.Name] = clients[i], o.Token
				}
			}
		}
		for _, h := range s.inspect(names...) {
			if winner[h.Name] == nil {
				s.Fatalf("no session won %q, which was free", h.Name)
			}
			winner[h.Name].expectOwner(h, h.Name, token[h.Name])
			winner[h.Name].free(h.Name, h.Token)
		}
		last = token
	}
}

func (s *suite) shuffle(names []string) []string {
	shuffled := append([]string(nil), names...)
	s.random.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	return shuffled
}

// While a session owns a name, no other session wins it, and the tokens rise in the order of the terms.
func oneOwnerAtATime(s *suite) {
	const attempts = 25
	clients := s.clients(6)
	var owner atomic.Pointer[client]
	var last atomic.Uint64
	s.parallel(len(clients), func(i int) error {
		c := clients[i]
		for range attempts {
			outcomes, err := c.tryAcquire(backend.Each, "critical")
			if err != nil {
				return err
			}
			o := outcomes[0]
			if !o.Won {
				continue
			}
			if !owner.CompareAndSwap(nil, c) {
				return fmt.Errorf("%q won the lease while another session owned it", c.id)
			}
			// Only the owner gets here, so Load and Store need not be one atomic step.
			if previous := last.Load(); o.Token <= previous {
				return fmt.Errorf("R19: token %d came after token %d", o.Token, previous)
			}
			last.Store(o.Token)
			time.Sleep(pollInterval) // gives other sessions time to win it by mistake
			owner.Store(nil)
			if err := c.tryRelease(backend.Lease{Name: "critical", Token: o.Token}); err != nil {
				return err
			}
		}
		return nil
	})
	if last.Load() == 0 {
		s.Fatalf("no session won the lease, although it was free most of the time")
	}
}

// Sessions that acquire all or none of overlapping names at the same moment, in different orders, do not deadlock, and no
// session gets only a part.
func allOrNoneUnderContention(s *suite) {
	const rounds, size = 10, 5
	clients, names := s.clients(6), numbered("part-%d", 8) // any two choices of 5 names overlap
	for range rounds {
		got := make([][]backend.Outcome, len(clients))
		s.parallel(len(clients), func(i int) (err error) {
			got[i], err = clients[i].tryAcquire(backend.AllOrNone, s.shuffle(names)[:size]...)
			return err
		})
		held := s.inspect() // before the sessions release their leases
		winner := ""
		for i, c := range clients {
			leases := c.renew().Leases
			if won := len(wins(got[i])); won != len(leases) {
				s.Fatalf("a session won %d names, but its renewal lists %d leases", won, len(leases))
			}
			switch {
			case len(leases) == 0:
				continue
			case len(leases) != size:
				s.Fatalf("Acquire of all or none of %d names took %d", size, len(leases))
			case winner != "":
				s.Fatalf("both %q and %q own %d of %d names", winner, c.id, size, len(names))
			}
			winner = c.id
			c.release(leases...)
		}
		for _, h := range held {
			if h.Session != winner {
				s.Fatalf("%q owns %q, but not all names that it asked for", h.Session, h.Name)
			}
		}
	}
	s.expectVacant(names...)
}

// wins returns the leases of the outcomes that were won.
func wins(outcomes []backend.Outcome) (leases []backend.Lease) {
	for _, o := range outcomes {
		if o.Won {
			leases = append(leases, backend.Lease{Name: o.Name, Token: o.Token})
		}
	}
	return leases
}

// R30 also holds for concurrent attempts of one session.
func acquireAgainUnderContention(s *suite) {
	const rounds, attempts = 8, 6
	c := s.open()
	for round := range rounds {
		name := fmt.Sprintf("again-%d", round)
		tokens := make([]uint64, attempts)
		s.parallel(attempts, func(i int) error {
			outcomes, err := c.tryAcquire(backend.Mode(i%3), name)
			if err != nil {
				return err
			}
			if !outcomes[0].Won {
				return fmt.Errorf("a session did not win %q; its holder is the same session: %+v", name, outcomes[0].Holder)
			}
			tokens[i] = outcomes[0].Token
			return nil
		})
		for _, token := range tokens {
			if token != tokens[0] {
				s.Fatalf("R30: one session won %q with different tokens: %d", name, tokens)
			}
		}
	}
}

// Renewals do not queue behind acquisitions, because they keep all leases of a session alive.
func renewalIsNotStarved(s *suite) {
	const renewals, load = 20, 4
	c := s.open()
	c.win("kept")
	busy := s.clients(load)
	var started, stop atomic.Int64
	var running sync.WaitGroup
	for i, b := range busy {
		running.Go(func() {
			names := numbered(fmt.Sprintf("busy-%d-%%d", i), 100)
			for stop.Load() == 0 {
				started.Add(1)
				if err := b.acquireRelease(names); err != nil {
					s.Errorf("under load: %v", err)
					return
				}
			}
		})
	}
	defer running.Wait()
	defer stop.Store(1)
	s.waitFor("load", func() bool { return started.Load() > load })
	if err := c.renewTimes(renewals); err != nil {
		s.Fatalf("while %d other sessions acquired names: %v", load, err)
	}
}

// acquireRelease acquires and releases the names once.
func (c *client) acquireRelease(names []string) error {
	outcomes, err := c.tryAcquire(backend.Each, names...)
	if err != nil {
		return err
	}
	return c.tryRelease(wins(outcomes)...)
}

// renewTimes renews n times within the time that a single call may take.
func (c *client) renewTimes(n int) error {
	ctx, cancel := c.callContext()
	defer cancel()
	for i := range n {
		time.Sleep(pollInterval) // so that other calls queue before the next renewal
		if _, err := c.driver.Renew(ctx, c.id, 0, true); err != nil {
			return fmt.Errorf("renewal %d of %d, which together should take much less than %v: %w", i+1, n, c.config.Patience, err)
		}
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%d renewals took more than %v", n, c.config.Patience)
	}
	return nil
}
