package drivertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

// Sessions contend for a lease while connections break, stall, and lose answers.
func networkFaults(s *shared) {
	var networks []*proxy.Proxy
	Contend(s.T, func(int) backend.Driver {
		c, p := s.behindProxy()
		networks = append(networks, p)
		return c.Driver
	}, func() { InjectNetworkFaults(testseed.New(s.Name()), networks) })
}

// answered repeats a call until the driver has a connection again. Its session must stay alive.
func (s *shared) answered(call func(context.Context) error) {
	s.Helper()
	Eventually(s, "a call is answered", func() bool {
		err := call(s.within(3 * time.Second))
		if errors.Is(err, backend.ErrExpired) {
			s.Fatalf("the session should be alive: %v", err)
		}
		return err == nil
	})
}

// The connection breaks after any number of bytes of the answer to an acquisition or a release.
// Renewals then list exactly the leases that the session holds, and these can be released.
func lostAnswers(s *shared) {
	c, p := s.behindProxy()
	observer, session := s.connect(s.Addr), c.OpenSession(longLease)
	var known backend.Renewal
	renew := func(full bool, names []string) []backend.Lease {
		// A request without an answer may be executed late.
		Eventually(s, "a renewal agrees with the holders", func() bool {
			s.answered(func(ctx context.Context) error {
				r, err := c.Driver.Renew(ctx, session, known.Revision, full)
				if err == nil && r.Complete {
					known = r
				}
				return err
			})
			return !slices.ContainsFunc(names, func(name string) bool {
				h, i := observer.Holder(name), slices.IndexFunc(known.Leases, func(l backend.Lease) bool { return l.Name == name })
				return h.Held != (i >= 0) || h.Held && (h.Session != session || h.Token != known.Leases[i].Token)
			})
		})
		return known.Leases
	}
	names, adopted := []string{"a", "b", "c"}, 0
	// Protocols need from ten to thousands of bytes before the answer to a write.
	for i, after := 0, 0; after < 400 || adopted == 0; i++ {
		if i > 200 {
			s.Fatalf("the server has executed no acquisition without an answer; the last cut was near byte %d", after)
		}
		s.answered(func(ctx context.Context) error { _, err := c.Driver.Inspect(ctx, names); return err }) // connects
		p.CutAnswers(after)
		_, err := c.Driver.Acquire(s.within(300*time.Millisecond), session, names, backend.Mode(i%3))
		p.Pass()
		leases := renew(true, names)
		switch {
		case errors.Is(err, backend.ErrExpired):
			s.Fatalf("the session should be alive: %v", err)
		case err == nil && len(leases) != len(names):
			s.Fatalf("after %d bytes, %q were acquired, but the renewal lists %v", after, names, leases)
		case err != nil:
			adopted += len(leases)
		}
		if len(leases) > 0 {
			p.CutAnswers(after % 100)
			c.Driver.Release(s.within(300*time.Millisecond), session, leases) // may fail
			p.Pass()
		}
		Eventually(s, "the session has released its leases", func() bool {
			left := renew(false, names)
			if len(left) > 0 {
				s.answered(func(ctx context.Context) error { return c.Driver.Release(ctx, session, left) })
			}
			return len(left) == 0
		})
		if err == nil && adopted == 0 { // the cuts have missed the answer to the write
			after -= (after + 9) / 10
		} else {
			after = min(after+max(20, after/3), 100_000)
		}
	}
}

// If the server does not answer, calls return when their contexts are done.
func silentServer(s *shared) {
	c, p := s.behindProxy()
	kept, session := c.OpenSession(longLease), c.OpenSession(longLease)
	lease := backend.Lease{Name: "a", Token: c.MustAcquire(session, "a")}
	p.Stall()
	defer p.Pass()
	open := Call{"a new store", func(ctx context.Context) error {
		store, err := s.Open(ctx, p.Addr)
		if err == nil { // not every store connects at once
			s.Cleanup(func() { store.Close() })
			_, err = store.Inspect(ctx, nil)
		}
		return err
	}}
	for _, call := range append(c.Calls(session, lease), open) {
		begun := time.Now()
		err := call.Run(s.within(200 * time.Millisecond))
		if took := time.Since(begun); took > Timeout/2 {
			s.Errorf("%s returned only after %v", call.Name, took)
		}
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, backend.ErrExpired) || s.ErrConnection != nil && !errors.Is(err, s.ErrConnection) {
			s.Errorf("%s: got %v", call.Name, err)
		}
	}
	p.Pass()
	s.answered(func(ctx context.Context) error { _, err := c.Driver.Renew(ctx, kept, 0, true); return err })
}

// keepWatching watches names for a session, and returns once the watch has read them. await waits
// until a name has been reported, in any order.
func (s *shared) keepWatching(c *Client, session string, names ...string) (await func(name string)) {
	w, reported := c.KeepWatching(session, append(slices.Clone(names), "never-held")...), make(map[string]bool)
	await = func(name string) {
		s.Helper()
		for !reported[name] {
			reported[w.next(name)] = true
		}
	}
	await("never-held")
	return await
}

// After a lost connection, the watch reports names that were released meanwhile, names that its
// session got from their queues, and later releases.
func watchAfterLostConnection(s *shared) {
	for _, stalled := range []bool{true, false} {
		c, p := s.behindProxy()
		other := s.connect(s.Addr)
		owner, waiting := other.OpenSession(longLease), c.OpenSession(longLease)
		free, queued, later := fmt.Sprint("free-", stalled), fmt.Sprint("queued-", stalled), fmt.Sprint("later-", stalled)
		tokens := []uint64{other.MustAcquire(owner, free), other.MustAcquire(owner, queued), other.MustAcquire(owner, later)}
		c.MustQueue(waiting, queued)
		await := s.keepWatching(c, waiting, free, queued, later)
		if stalled {
			p.Stall() // the notifications are lost
		} else {
			p.Cut() // the releases coincide with the new connection
		}
		other.MustRelease(owner, free, tokens[0])
		other.MustRelease(owner, queued, tokens[1])
		p.Cut()
		p.Pass()
		await(free)
		await(queued)
		s.answered(func(ctx context.Context) error {
			outcomes, err := c.Driver.Acquire(ctx, waiting, []string{queued}, backend.Each)
			if err == nil && (!outcomes[0].Won || outcomes[0].Token <= tokens[1]) {
				s.Errorf("R19: the waiting session got %+v after token %d", outcomes[0], tokens[1])
			}
			return err
		})
		other.MustRelease(owner, later, tokens[2])
		await(later)
	}
}

// Calls after Close fail. Sessions stay until they expire, because their clients may rely on them.
func closedStore(s *shared) {
	c, other := s.connect(s.Addr), s.connect(s.Addr)
	session := c.OpenSession(longLease)
	token := c.MustAcquire(session, "kept")
	s.shortSession(c, "expiring")
	s.must(errors.Join(c.Driver.(Store).Close(), c.Driver.(Store).Close()))
	for name, err := range c.CallAll(session, backend.Lease{Name: "kept", Token: token}) {
		if s.ErrClosed != nil && !errors.Is(err, s.ErrClosed) || !errors.Is(err, backend.ErrClosed) {
			s.Errorf("%s after Close: got %v", name, err)
		}
	}
	Eventually(s, "the short session expires", func() bool { time.Sleep(50 * time.Millisecond); return !other.Holder("expiring").Held })
	if h := other.Holder("kept"); h.Session != session {
		s.Errorf("after Close, the holder is %+v", h)
	}
}
