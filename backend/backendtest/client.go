package backendtest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

const (
	// pollInterval is the time between two evaluations of a condition.
	pollInterval = 2 * time.Millisecond
	// longLease is the lease of sessions that must not expire during a check, even on a slow machine.
	longLease = 10 * time.Minute
	// maxWait limits calls without a deadline, and the time that a store's actor may take to stop.
	maxWait = time.Minute
	// maxAttempts is how many leases, each longer than the last, a check tries if the machine is too slow.
	maxAttempts = 6
)

// suite is the environment of one check, with its own store.
type suite struct {
	testing.TB
	config   Config
	store    Store
	drivers  []backend.Driver
	random   testseed.Rand
	opened   int
	extended *bool // the result of hasExtendedNotes, once it is known
}

func newSuite(tb testing.TB, c Config) *suite {
	tb.Helper()
	if c.Lease <= 0 {
		c.Lease = 500 * time.Millisecond
	}
	if c.Patience <= 0 {
		c.Patience = 10 * time.Second
	}
	s := &suite{TB: tb, config: c, store: c.Open(tb), random: testseed.New(tb.Name())}
	s.drivers = []backend.Driver{s.store.Driver}
	if s.store.Peer != nil {
		s.drivers = append(s.drivers, s.store.Peer(tb))
	}
	return s
}

// callContext returns the context for a call that must succeed.
func (s *suite) callContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), s.config.Patience)
}

// waitFor waits until the condition met is true.
func (s *suite) waitFor(what string, met func() bool) {
	s.Helper()
	for deadline := time.Now().Add(s.config.Patience); !met(); time.Sleep(pollInterval) {
		if time.Now().After(deadline) {
			s.Fatalf("after %v, this condition is not met: %s", s.config.Patience, what)
		}
	}
}

// parallel runs n calls of f at the same time, and fails the check with their errors.
func (s *suite) parallel(n int, f func(i int) error) {
	s.Helper()
	errs := make([]error, n)
	start := make(chan struct{})
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() {
			<-start
			errs[i] = f(i)
		})
	}
	close(start)
	running.Wait()
	if err := errors.Join(errs...); err != nil {
		s.Fatal(err)
	}
}

// short prints a list that may have a thousand elements.
func short(list any) string { return fmt.Sprintf("%.200s", fmt.Sprint(list)) }

// client is a session. Its methods fail the check if the driver returns an error; those whose names start with try
// return the error.
type client struct {
	*suite
	driver    backend.Driver
	id        string
	label     string
	requested time.Duration
	granted   time.Duration
	sentAt    time.Time // when the last successful Open or Renew was sent
}

// open begins a session that does not expire during the check. The sessions of a check use the drivers in turn.
func (s *suite) open() *client { s.Helper(); return s.openFor(longLease, "host-1:4711") }

func (s *suite) openFor(lease time.Duration, label string) *client {
	s.Helper()
	c := &client{suite: s, driver: s.drivers[s.opened%len(s.drivers)], label: label, requested: lease, sentAt: time.Now()}
	s.opened++
	ctx, cancel := s.callContext()
	defer cancel()
	grant, err := c.driver.Open(ctx, lease, label)
	switch {
	case err != nil:
		s.Fatalf("Open(%v, %q): %v", lease, label, err)
	case grant.Session == "":
		s.Fatalf("Open(%v, %q) granted a session without an id", lease, label)
	case grant.Remaining <= 0 || grant.Remaining > lease:
		s.Fatalf("Open(%v, %q) granted %v; want above zero and at most %v", lease, label, grant.Remaining, lease)
	}
	c.id, c.granted = grant.Session, grant.Remaining
	return c
}

// openExpiring begins a session with a short lease that owns the names, and returns it with the tokens.
func (s *suite) openExpiring(names ...string) (*client, []uint64) {
	s.Helper()
	return s.openExpiringFor(s.config.Lease, names...)
}

func (s *suite) openExpiringFor(lease time.Duration, names ...string) (*client, []uint64) {
	s.Helper()
	for range maxAttempts {
		c := s.openFor(lease, "expiring")
		outcomes, err := c.tryAcquire(backend.Each, names...)
		if c.tooLate(err) {
			lease *= 2
			continue
		}
		if err != nil {
			s.Fatalf("Acquire(%q): %v", names, err)
		}
		return c, c.tokens(outcomes)
	}
	s.Fatalf("the machine is too slow: a session with a lease of %v expired before its first call", lease/2)
	return nil, nil
}

// tooLate reports whether a call may have failed only because this process was too slow to renew the session. Such a
// failure says nothing about the store: the session may have expired, or be so close to its expiry that the store
// grants it no time.
func (c *client) tooLate(err error) bool {
	return err != nil && c.store.Advance == nil && time.Since(c.sentAt) >= c.granted
}

// expire waits until the session, which owns name, has expired, or advances the store's time.
func (c *client) expire(name string) {
	c.Helper()
	if c.store.Advance != nil {
		c.store.Advance(c.granted)
		if h := c.holder(name); h.Held {
			c.Fatalf("R2: %q is still held by %q after the session's %v have passed", name, h.Session, c.granted)
		}
		return
	}
	// A store may keep a session longer than it granted.
	limit := c.sentAt.Add(10*c.granted + c.config.Patience)
	for h := c.holder(name); h.Held; h = c.holder(name) {
		if time.Now().After(limit) {
			c.Fatalf("R2: %q is still held by %q, %v after its session was granted %v",
				name, h.Session, time.Since(c.sentAt), c.granted)
		}
		time.Sleep(pollInterval)
	}
}

func (c *client) tryRenew(known uint64, full bool) (backend.Renewal, error) {
	ctx, cancel := c.callContext()
	defer cancel()
	sentAt := time.Now()
	r, err := c.driver.Renew(ctx, c.id, known, full)
	if err == nil {
		c.sentAt, c.granted = sentAt, r.Remaining
	}
	return r, err
}

// renew renews the session and returns the complete list of its leases.
func (c *client) renew() backend.Renewal {
	c.Helper()
	r, err := c.tryRenew(0, true)
	if err != nil {
		c.Fatalf("Renew(%q): %v", c.id, err)
	}
	if !r.Complete {
		c.Fatalf("Renew(%q, full) did not return the complete list", c.id)
	}
	return r
}

// tryAcquire also returns an error if the driver does not return one valid outcome for each name, in order.
func (c *client) tryAcquire(mode backend.Mode, names ...string) ([]backend.Outcome, error) {
	ctx, cancel := c.callContext()
	defer cancel()
	outcomes, err := c.driver.Acquire(ctx, c.id, names, mode)
	if err != nil {
		return outcomes, err
	}
	if len(outcomes) != len(names) {
		return nil, fmt.Errorf("Acquire returned %d outcomes for %d names", len(outcomes), len(names))
	}
	for i, o := range outcomes {
		switch {
		case o.Name != names[i]:
			return nil, fmt.Errorf("Acquire returned the outcome of %q, want that of %q", o.Name, names[i])
		case o.Won && (o.Token == 0 || o.Token >= 1<<53):
			return nil, fmt.Errorf("R19: the token of %q is %d; want above zero and below 2^53", o.Name, o.Token)
		case o.Won && o.Holder.Held:
			return nil, fmt.Errorf("the outcome of %q is won, but has the holder %q", o.Name, o.Holder.Session)
		case !o.Won && o.Holder.Name != o.Name:
			return nil, fmt.Errorf("the outcome of %q has the holder of %q", o.Name, o.Holder.Name)
		}
	}
	return outcomes, nil
}

func (c *client) acquire(mode backend.Mode, names ...string) []backend.Outcome {
	c.Helper()
	outcomes, err := c.tryAcquire(mode, names...)
	if err != nil {
		c.Fatalf("Acquire(%s): %v", short(names), err)
	}
	return outcomes
}

// tokens returns the tokens of the outcomes, which must all be won.
func (c *client) tokens(outcomes []backend.Outcome) []uint64 {
	c.Helper()
	tokens := make([]uint64, len(outcomes))
	for i, o := range outcomes {
		if !o.Won {
			c.Fatalf("Acquire(%q) was not won and has the holder %+v; the name should be free", o.Name, o.Holder)
		}
		tokens[i] = o.Token
	}
	return tokens
}

// win acquires a name that must be free and returns its token.
func (c *client) win(name string) uint64 {
	c.Helper()
	return c.tokens(c.acquire(backend.Each, name))[0]
}

// lose tries to acquire a name that another session must own, and returns the holder.
func (c *client) lose(name string) backend.Holder {
	c.Helper()
	o := c.acquire(backend.Each, name)[0]
	if o.Won {
		c.Fatalf("Acquire(%q) was won with token %d, but another session owns the name", name, o.Token)
	}
	return o.Holder
}

func (c *client) tryRelease(leases ...backend.Lease) error {
	ctx, cancel := c.callContext()
	defer cancel()
	return c.driver.Release(ctx, c.id, leases)
}

func (c *client) release(leases ...backend.Lease) {
	c.Helper()
	if err := c.tryRelease(leases...); err != nil {
		c.Fatalf("Release(%s): %v", short(leases), err)
	}
}

func (c *client) free(name string, token uint64) {
	c.Helper()
	c.release(backend.Lease{Name: name, Token: token})
}

func (c *client) close() {
	c.Helper()
	ctx, cancel := c.callContext()
	defer cancel()
	if err := c.driver.CloseSession(ctx, c.id); err != nil {
		c.Fatalf("CloseSession(%q): %v", c.id, err)
	}
}

// expectExpired checks that a session that has ended cannot renew or acquire. why says how it ended.
func (c *client) expectExpired(why string) {
	c.Helper()
	if _, err := c.tryRenew(0, true); !errors.Is(err, backend.ErrExpired) {
		c.Fatalf("R2: Renew of a session that %s returned %v, want ErrExpired", why, err)
	}
	if _, err := c.tryAcquire(backend.Each, "of-an-ended-session"); !errors.Is(err, backend.ErrExpired) {
		c.Fatalf("R2: Acquire by a session that %s returned %v, want ErrExpired", why, err)
	}
	if h := c.holder("of-an-ended-session"); h.Held {
		c.Fatalf("R2: a session that %s acquired a name", why)
	}
}

// inspect calls Inspect of the first driver, and checks that the answer is well-formed.
func (s *suite) inspect(names ...string) []backend.Holder {
	s.Helper()
	ctx, cancel := s.callContext()
	defer cancel()
	holders, err := s.drivers[0].Inspect(ctx, names)
	if err != nil {
		s.Fatalf("Inspect(%s): %v", short(names), err)
	}
	if len(names) > 0 && len(holders) != len(names) {
		s.Fatalf("Inspect returned %d holders for %d names", len(holders), len(names))
	}
	for i, h := range holders {
		switch {
		case len(names) > 0 && h.Name != names[i]:
			s.Fatalf("Inspect returned the holder of %q, want that of %q", h.Name, names[i])
		case len(names) == 0 && !h.Held:
			s.Fatalf("Inspect without names returned %q, which is vacant", h.Name)
		case !h.Held && h != (backend.Holder{Name: h.Name}):
			s.Fatalf("Inspect returned a vacant name with other fields set: %+v", h)
		}
	}
	return holders
}

func (s *suite) holder(name string) backend.Holder { s.Helper(); return s.inspect(name)[0] }

// expectOwner checks that h, from Inspect or from an outcome that was not won, describes this session as the owner of
// name.
func (c *client) expectOwner(h backend.Holder, name string, token uint64) {
	c.Helper()
	want := backend.Holder{Name: name, Held: true, Session: c.id, Label: c.label, Token: token, Remaining: h.Remaining}
	if h != want {
		c.Fatalf("the holder is %+v, want %+v", h, want)
	}
	if h.Remaining <= 0 || h.Remaining > c.requested {
		c.Fatalf("the holder of %q has %v left; want above zero and at most its lease of %v", name, h.Remaining, c.requested)
	}
}

// expectVacant checks that no session owns the names.
func (s *suite) expectVacant(names ...string) {
	s.Helper()
	for _, h := range s.inspect(names...) {
		if h.Held {
			s.Fatalf("%q is held by %q with token %d, want it vacant", h.Name, h.Session, h.Token)
		}
	}
}
