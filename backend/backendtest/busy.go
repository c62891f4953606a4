package backendtest

import (
	"errors"

	"github.com/simba-go/simba/backend"
)

// A Tracked renewal counts the leases correctly, and lists them after one was taken away.
func largeSessionIsTracked(s *suite) {
	const size = backend.SmallSession + 10
	c := s.clients(2)
	names := numbered("held-%d", size)
	c[0].acquire(backend.Each, names...)
	last, err := c[0].tryRenew(0, true)
	if err != nil {
		s.Fatalf("Renew: %v", err)
	}
	if !last.Tracked {
		s.Skip("the store's renewals are not Tracked")
	}
	expectCount := func(after string, want int) {
		if last, err = c[0].tryRenew(last.Revision, false); err != nil || last.Tracked && last.Count != want {
			s.Fatalf("Renew after %s counts %d leases with the error %v, want %d", after, last.Count, err, want)
		}
	}
	token := c[0].win("a")
	expectCount("a win", size+1)
	c[0].free("a", token)
	expectCount("a release", size)
	if !s.config.NoQueues {
		token = c[1].win("a")
		c[0].queue("a")
		c[1].free("a", token)
		expectCount("a handover", size+1)
		c[0].free("a", c[0].win("a"))
	}
	c[1].take(s.holder(names[0]))
	c[0].win("b")
	if expectCount("Take and a win", size); !last.Complete {
		s.Fatalf("Renew omitted the list after a lease was taken away")
	}
}

// Exchange has the effect of Release and then Acquire, even for one name, and can be repeated.
func exchangeReleasesFirst(s *suite) {
	c := s.clients(2)
	exchanger, ok := c[0].driver.(backend.Exchanger)
	if !ok {
		s.Skip("the driver is not an Exchanger")
	}
	ctx, cancel := s.callContext()
	defer cancel()
	exchange := func(token uint64) backend.Outcome {
		outcomes, err := exchanger.Exchange(ctx, c[0].id, []backend.Lease{{Name: "a", Token: token}}, []string{"b", "a"}, backend.EachOrQueue)
		if err != nil || len(outcomes) != 2 || !outcomes[0].Won || outcomes[1].Name != "a" {
			s.Fatalf("Exchange returned %+v, %v; want a win of b and an outcome for a", outcomes, err)
		}
		return outcomes[1]
	}
	first := c[0].win("a")
	second := exchange(first)
	if !second.Won || second.Token <= first {
		s.Fatalf("R19: Exchange released token %d and returned %+v, want a win with a greater token", first, second)
	}
	if again := exchange(first); again != second {
		s.Fatalf("R30: a repeated Exchange returned %+v, want %+v", again, second)
	}
	if !s.config.NoQueues {
		c[1].queue("a")
		if o := exchange(second.Token); !o.Queued || o.Holder.Session != c[1].id {
			s.Fatalf("Exchange returned %+v, want a place behind the session that waited", o)
		}
		token := c[1].expectHandover("a", second.Token)
		c[1].free("a", token)
		c[0].free("b", c[0].win("b"))
		c[0].expectHandover("a", token)
	}
	c[0].close()
	_, err := exchanger.Exchange(ctx, c[0].id, []backend.Lease{{Name: "a", Token: first}}, []string{"a"}, backend.Each)
	if !errors.Is(err, backend.ErrExpired) {
		s.Fatalf("Exchange for a closed session returned %v, want ErrExpired", err)
	}
}
