package drivertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

// contestedName is the lease that all contenders want.
const contestedName = "contested"

// Contender acquires, renews and releases one lease again and again. Its deadline counts from when a
// request was sent (R8), and a deadline that has passed does not move (R10).
type Contender struct {
	// Driver is the driver under test.
	Driver backend.Driver
	// ID identifies the contender in the history.
	ID int
	// Lease is the lease of its sessions.
	Lease time.Duration
	// Clock must be the same for all contenders.
	Clock actor.Clock
	// Record receives a term when it begins, and whenever its end changes; see [History.Record].
	Record func(Term)
	// Strict allows calls to fail only with a timeout or an expired session.
	Strict bool
	// Patient, if it is not nil, is set before and after the faults. A call may then take a whole
	// lease, and each new session gets a longer one, so that it can win on a slow machine.
	Patient *atomic.Bool

	random   testseed.Rand
	shortest time.Duration // the first Lease
	session  string
	deadline actor.Instant
	term     Term   // its token is 0 between terms
	released uint64 // the highest token that the session has released
	err      error  // ends Run
}

// Run contends until ctx is done, and opens a new session whenever the last one has ended. It returns
// an error if a renewal does not list the lease, or a call fails that must not.
func (c *Contender) Run(ctx context.Context) error {
	c.random = testseed.New(fmt.Sprint("contender ", c.ID))
	c.shortest = c.Lease
	for ctx.Err() == nil && c.err == nil {
		if c.runSession(ctx); c.isPatient() {
			c.Lease = min(2*c.Lease, 8*c.shortest)
		} else {
			c.Lease = c.shortest
		}
	}
	return c.err
}

func (c *Contender) isPatient() bool { return c.Patient != nil && c.Patient.Load() }

// call makes one call with a time limit, and returns when it began.
func (c *Contender) call(call func(ctx context.Context) error) (sent actor.Instant, err error) {
	limit := c.Lease / 4
	if c.isPatient() {
		limit = c.Lease
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	sent = c.Clock.Now()
	err = call(ctx)
	if c.Strict && err != nil && !errors.Is(err, backend.ErrExpired) && !errors.Is(err, context.DeadlineExceeded) {
		c.err = err
	}
	return sent, err
}

func (c *Contender) valid() bool { return c.Clock.Now() < c.deadline }

// runSession opens a session, and uses it until it ends or ctx is done.
func (c *Contender) runSession(ctx context.Context) {
	var grant backend.Grant
	sent, err := c.call(func(ctx context.Context) (err error) {
		grant, err = c.Driver.Open(ctx, c.Lease, "contender")
		return err
	})
	if err != nil {
		time.Sleep(c.Lease / 20)
		return
	}
	c.session, c.deadline, c.term, c.released = grant.Session, sent.Add(grant.Remaining), Term{}, 0
	renewed := sent
	for c.valid() && c.err == nil && !errors.Is(err, backend.ErrExpired) {
		switch now := c.Clock.Now(); {
		case ctx.Err() != nil, c.Lease > c.shortest && !c.isPatient(): // faults must outlast some leases
			c.endTerm()
			c.call(func(ctx context.Context) error { return c.Driver.CloseSession(ctx, c.session) })
			return
		case now.Sub(renewed) > c.Lease/4:
			renewed, err = now, c.renew()
		case c.term.Token == 0:
			err = c.acquire()
		case c.random.IntN(10) == 0:
			c.endTerm()
			err = c.release(c.released)
		default:
			time.Sleep(time.Millisecond) // a task would run here
		}
	}
}

func (c *Contender) renew() error {
	var r backend.Renewal
	sent, err := c.call(func(ctx context.Context) (err error) {
		r, err = c.Driver.Renew(ctx, c.session, 0, true)
		return err
	})
	if err != nil || !c.valid() {
		return err
	}
	c.deadline = sent.Add(r.Remaining)
	if c.term.Token == 0 {
		return nil
	}
	// The protocol lets a store omit a list that takes too long. The term goes on, as in a client, so
	// the history still shows it if a different contender has the lease.
	omitted := !r.Complete && r.Revision == 0
	if !omitted && !slices.Contains(r.Leases, backend.Lease{Name: contestedName, Token: c.term.Token}) {
		c.err = fmt.Errorf("R24: the renewal %+v lacks the lease of %+v", r, c.term)
	}
	c.term.Until = c.deadline
	c.Record(c.term)
	return nil
}

func (c *Contender) acquire() error {
	var o backend.Outcome
	_, err := c.call(func(ctx context.Context) error {
		outcomes, err := c.Driver.Acquire(ctx, c.session, []string{contestedName}, backend.Each)
		if err == nil {
			o = outcomes[0]
		}
		return err
	})
	switch now := c.Clock.Now(); {
	case err != nil:
		return err
	case !o.Won:
		time.Sleep(c.random.Duration(10 * time.Millisecond))
	case o.Token <= c.released: // the server did not handle the release (R28)
		return c.release(o.Token)
	case now < c.deadline:
		c.term = Term{Contender: c.ID, Token: o.Token, From: now, Until: c.deadline}
		c.Record(c.term)
	}
	return nil
}

// endTerm ends the term, if there is one. R23: its lease may be freed only afterwards.
func (c *Contender) endTerm() {
	if c.term.Token != 0 {
		c.term.Until = min(c.term.Until, c.Clock.Now())
		c.Record(c.term)
		c.term, c.released = Term{}, c.term.Token
	}
}

func (c *Contender) release(token uint64) error {
	_, err := c.call(func(ctx context.Context) error {
		return c.Driver.Release(ctx, c.session, []backend.Lease{{Name: contestedName, Token: token}})
	})
	return err
}
