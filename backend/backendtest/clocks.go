package backendtest

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/backend"
)

// Sessions expire by the store's clock, whatever the wall clocks of the clients show.
func clientClocksDoNotMatter(s *suite) {
	if s.store.SkewedPeer == nil {
		s.Skip("the Store has no SkewedPeer")
	}
	for _, skew := range []time.Duration{time.Hour, -time.Hour} {
		s.drivers = []backend.Driver{s.store.Driver, s.store.SkewedPeer(s.TB, skew)}
		c := s.clients(2)
		for i, owner := range c {
			name := fmt.Sprint("name", skew, i)
			owner.win(name)
			for range 2 { // with the expiry of Open, and then with that of Renew
				if c[1-i].acquire(backend.Each, name)[0].Won {
					s.Fatalf("expiry must follow the store's clock: with a client's clock off by %v, a held name was won", skew)
				}
				owner.renew()
			}
		}
	}
}

const endOwnerFirst = "R2: end an expired session for good before you give away one of its leases"

// A session that has lost a lease stays ended, even if its expiry is in the future again.
func expiredOwnerIsEnded(s *suite) {
	if s.store.SetBack == nil {
		s.Skip("the Store has no SetBack")
	}
	c, _ := s.openExpiring("a")
	c.expire("a")
	s.open().win("a")
	age := c.granted
	if s.store.Advance == nil {
		age = time.Since(c.sentAt)
	}
	s.store.SetBack(age - c.granted/2)
	if succeeds(c.tryRenew(0, true)) {
		s.Fatalf("%s: the former owner was renewed after the store's clock was set back", endOwnerFirst)
	}
}

// Of a renewal at the last moment and a takeover at the first, at most one succeeds.
func renewalOrTakeover(s *suite) {
	if s.store.Advance != nil {
		s.Skip("the store does not run in real time")
	}
	const owners = 32
	rivals := s.clients(2)
	began := time.Now()
	rivals[0].renew()
	call := time.Since(began)
	s.parallel(owners, func(i int) error {
		time.Sleep(time.Duration(i) * 2 * pollInterval) // so that the races do not delay each other
		early := 2 * call * time.Duration(i) / owners
		return s.raceRenewal(rivals[i%2].driver, rivals[1-i%2], fmt.Sprint("name-", i), early)
	})
}

// raceRenewal opens a session that wins name, and renews it shortly before its expiry. Meanwhile,
// rival tries to win the name. A call that fails is only too late for the race.
func (s *suite) raceRenewal(driver backend.Driver, rival *client, name string, early time.Duration) error {
	ctx, cancel := s.callContext()
	defer cancel()
	grant, err := driver.Open(ctx, s.config.Lease, "expiring")
	expiry := time.Now().Add(grant.Remaining)
	owner := &client{suite: s, driver: driver, id: grant.Session}
	if err != nil || !owner.tryWin(name) {
		return nil
	}
	rival.tryWin(name) // a store without a clock begins to observe the owner
	time.Sleep(time.Until(expiry) - early)
	renewed := make(chan bool, 1)
	go func() { renewed <- succeeds(owner.tryRenew(0, false)) }()
	time.Sleep(early / 2)
	won := rival.tryWin(name)
	for !won && len(renewed) == 0 {
		time.Sleep(early / 8)
		won = rival.tryWin(name)
	}
	wonAt := time.Now()
	if <-renewed && won && wonAt.Before(owner.sentAt.Add(owner.granted)) {
		return fmt.Errorf("%s: a renewal was granted %v while a different session won %q", endOwnerFirst, owner.granted, name)
	}
	return nil
}

func (c *client) tryWin(name string) bool {
	outcomes, err := c.tryAcquire(backend.Each, name)
	return err == nil && outcomes[0].Won
}
