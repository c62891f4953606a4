package backendtest

import (
	"context"
	"errors"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

// endedContexts returns a cancelled context, and one whose deadline has passed. They are the suite's
// only way to make a call fail.
func endedContexts() []context.Context {
	cancelled, cancel := context.WithCancel(context.Background())
	cancel()
	late, cancel := context.WithTimeout(context.Background(), -time.Second)
	cancel()
	return []context.Context{cancelled, late}
}

// returns makes a call whose context has ended, and fails the check if that hangs.
func (s *suite) returns(method string, call func() error) (err error) {
	s.Helper()
	done := make(chan error, 1)
	go func() { done <- call() }()
	select {
	case err = <-done:
	case <-time.After(s.config.Patience):
		s.Fatalf("%s did not return within %v after its context was cancelled", method, s.config.Patience)
	}
	return err
}

func succeeds[T any](_ T, err error) bool { return err == nil }

// A call that fails returns an error, and not the answer for a held name, a free one or a lost lease.
func errorsAreNotAnswers(s *suite) {
	for i, ctx := range endedContexts() {
		c := s.open()
		names := numbered("name-%d", 4)[2*i:]
		held := backend.Lease{Name: names[0], Token: c.win(names[0])}
		if err := s.returns("a call", func() error { return c.wrongAnswer(ctx, held, names[1]) }); err != nil {
			s.Fatalf("a call that fails must return an error: after %q, %v", ctx.Err(), err)
		}
		err := s.returns("Release", func() error { return c.driver.Release(ctx, c.id, []backend.Lease{held}) })
		if err == nil && s.holder(held.Name).Held {
			s.Fatalf("a call that fails must return an error: after %q, Release returned nil and kept the lease", ctx.Err())
		}
	}
}

// wrongAnswer describes the first call that succeeds with a wrong result, or returns nil.
func (c *client) wrongAnswer(ctx context.Context, held backend.Lease, free string) error {
	if r, err := c.driver.Renew(ctx, c.id, 0, true); err == nil && r.Complete && len(r.Leases) == 0 {
		return errors.New("Renew listed no leases")
	}
	if holders, err := c.driver.Inspect(ctx, []string{held.Name}); err == nil && (len(holders) != 1 || !holders[0].Held) {
		return errors.New("Inspect reported a held name as vacant")
	}
	if outcomes, err := c.driver.Acquire(ctx, c.id, []string{free}, backend.Each); err == nil && len(wins(outcomes)) != 1 {
		return errors.New("Acquire reported a free name as not won")
	}
	if notes, ok := c.driver.(backend.NoteStore); ok {
		if _, owns, err := notes.PutNote(ctx, c.id, held, backend.Note{}); err == nil && !owns {
			return errors.New("PutNote reported the session's lease as lost")
		}
	}
	return nil
}

// A store in memory may ignore a context. One that waits for a server must not.
func cancelledCallsDoNotWait(s *suite) {
	if cas.KVOf(s.drivers[0]) != nil {
		s.Skip("the driver is a cas.Store, whose KV has its own check")
	}
	c := s.open()
	names := []string{"a"}
	s.expectNoWait("Renew", func(ctx context.Context) bool { return succeeds(c.driver.Renew(ctx, c.id, 0, true)) })
	s.expectNoWait("Inspect", func(ctx context.Context) bool { return succeeds(c.driver.Inspect(ctx, names)) })
	s.expectNoWait("Acquire", func(ctx context.Context) bool { return succeeds(c.driver.Acquire(ctx, c.id, names, backend.Each)) })
	s.expectNoWait("Release", func(ctx context.Context) bool {
		return c.driver.Release(ctx, c.id, []backend.Lease{{Name: "b", Token: 1}}) == nil
	})
}

// expectNoWait fails the check if a call with a cancelled context waits, and always gets its answer.
func (s *suite) expectNoWait(method string, answered func(context.Context) bool) {
	s.Helper()
	cancelled := endedContexts()[0]
	var o observer
	work := func() (ok bool) {
		o.observe(func() { ok = answered(cancelled) })
		return ok
	}
	err := s.returns(method, func() error {
		if stack := o.waits(work, "IO wait", "sleep", "select"); stack != "" {
			return errors.New(stack)
		}
		return nil
	})
	if err != nil {
		s.Fatalf("%s must return when its context is done, but waits for its answer; pass the context on:\n%v", method, err)
	}
}

// Receive shares its goroutine with the session, so a wait there delays renewals and the end of terms.
func receiveDoesNotBlock(s *suite) {
	if store, ok := s.drivers[0].(backend.Store); ok {
		s.drivers[0] = FromActor(s.TB, store.Behavior())
	}
	driver, ok := s.drivers[0].(*actorDriver)
	if !ok {
		s.Skip("the driver has no actor")
	}
	s.drivers = s.drivers[:1]
	var o observer
	driver.observer.Store(&o)
	var c *client
	var lease backend.Lease
	// A sample is short, so each step has its own: slow calls would otherwise hide the later ones.
	for _, step := range []func(){
		func() { s.open().close() },
		func() { c.renew() },
		func() { c.free("b", c.win("b")) },
		func() { s.holder("a") },
		func() {
			ctx, cancel := s.callContext()
			defer cancel()
			_, _, _ = driver.PutNote(ctx, c.id, lease, note(1, "text")) // the store may have no notes
		},
	} {
		c = s.open()
		lease = backend.Lease{Name: "a", Token: c.win("a")}
		work := func() bool {
			step()
			return true
		}
		if stack := o.waits(work, "IO wait", "sleep", "select", "chan ", "sync.WaitGroup", "sync.Cond"); stack != "" {
			s.Fatalf("Receive must not block; run this call with ctx.Go, or write a driver for backend.Serve:\n%s", stack)
		}
		c.close()
	}
}
