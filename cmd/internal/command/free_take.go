package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/human"
	"github.com/simba-go/simba/cmd/internal/stores"
)

// takeAway takes the leases of a plan away, and frees them when their holders do not rely on them
// any more, or immediately if those have ended. It returns the holders that have lost a lease,
// which leaves out those that had released it before.
//
// A separate session keeps the leases in between. If this process ends early, that session expires.
// Its lease is at least as long as those of the holders: clients renew within half of their lease,
// and none exceeds max_lease.
func (a *app) takeAway(ctx context.Context, l stores.Location, store takingStore, p freePlan) ([]simba.Holder, error) {
	fail := func(err error) ([]simba.Holder, error) { return nil, exit.SignalOr(ctx, toUnavailable(err)) }
	s := &freeSession{store: store}
	var current []backend.Holder
	err := withConnectTimeout(ctx, func(ctx context.Context) (err error) {
		// The holders may have renewed their sessions while the question was open.
		for names := range slices.Chunk(slices.Concat(namesOf(p.holders), p.further), backend.MaxBatch) {
			more, err := store.Inspect(ctx, names)
			if err != nil {
				return err
			}
			current = append(current, more...)
		}
		var longest time.Duration
		for i, h := range p.holders {
			longest = max(longest, h.Remaining, current[i].Remaining)
		}
		s.renewed = time.Now()
		s.grant, err = store.Open(ctx, l.LimitLease(max(2*longest, a.global.lease)+time.Second), freeLabel)
		return err
	})
	if err != nil {
		return fail(err)
	}
	expiry := human.Duration(s.grant.Remaining)
	lost, err := s.takeAll(ctx, p.holders, current[len(p.holders):])
	if err != nil { // a further lease may have been taken
		if len(lost) > 0 {
			err = fmt.Errorf("%w; %s", err, describeLoss(lost))
		}
		return fail(fmt.Errorf("%w; if simba free holds the lease now, it expires in %v", err, expiry))
	}
	if !p.now && len(lost) > 0 {
		params := a.global.params()
		wait := s.reliance + time.Duration(params.Drift*float64(s.reliance)) + params.Margin
		pronoun := "it"
		if len(lost) > 1 {
			pronoun = "they"
		}
		fmt.Fprintf(os.Stderr, "simba: %s; waiting for %v, because %s may not know yet\n", describeLoss(lost), human.Duration(wait), pronoun)
		err := keepSession(ctx, store, s.grant, wait)
		if errors.Is(err, backend.ErrExpired) { // for example because the store was restarted without its data
			return fail(fmt.Errorf("%w; simba free does not hold the lease any more, and another process may lead already", err))
		}
		if err != nil {
			return fail(fmt.Errorf("%w; simba free holds the lease until it expires, in at most %v", err, expiry))
		}
	}
	err = withConnectTimeout(ctx, func(ctx context.Context) error { return store.CloseSession(ctx, s.grant.Session) })
	if err != nil && len(lost) > 0 { // a session without leases is harmless
		return fail(fmt.Errorf("%w; the lease is free in at most %v", err, expiry))
	}
	return lost, nil
}

func describeLoss(lost []simba.Holder) string {
	if len(lost) == 1 {
		return subject(lost, "has lost the lease", "")
	}
	return subject(lost, "has lost its leases", "have lost their leases")
}

func withConnectTimeout(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, connectTimeout, errConnectTimeout)
	defer cancel()
	return f(ctx)
}

// freeSession is the session under which simba free keeps leases.
type freeSession struct {
	store    takingStore
	grant    backend.Grant
	renewed  time.Time     // when it was opened or renewed
	reliance time.Duration // for how long a former holder may still rely on its lease
}

// takeAll takes the leases of holders, and then those further leases that belong to a session that
// has lost one. It returns the holders that have lost their lease, even with an error.
func (s *freeSession) takeAll(ctx context.Context, holders []simba.Holder, further []backend.Holder) (lost []simba.Holder, err error) {
	for _, h := range holders {
		taken, err := s.take(ctx, backend.Holder(h))
		if err != nil {
			return lost, err
		}
		if taken {
			lost = append(lost, h)
		}
	}
	for _, h := range further {
		if h.Held && hasSession(lost, h.Session) {
			if _, err := s.take(ctx, h); err != nil {
				return lost, err
			}
		}
	}
	return lost, nil
}

// take takes one lease. It renews the session when that is due, because 500 slots can take a while.
func (s *freeSession) take(ctx context.Context, from backend.Holder) (taken bool, err error) {
	err = withConnectTimeout(ctx, func(ctx context.Context) (err error) {
		if time.Since(s.renewed) > s.grant.Remaining/3 {
			s.renewed = time.Now()
			if _, err := s.store.Renew(ctx, s.grant.Session, 0, false); err != nil {
				return err
			}
		}
		var remaining time.Duration
		if taken, remaining, err = s.store.Take(ctx, s.grant.Session, from); taken {
			s.reliance = max(s.reliance, remaining)
		}
		return err
	})
	return taken, err
}

// keepSession renews a session for the duration d.
func keepSession(ctx context.Context, store backend.Driver, g backend.Grant, d time.Duration) error {
	over := time.After(d)
	renew := time.NewTicker(g.Remaining / 3)
	defer renew.Stop()
	for {
		select {
		case <-over:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-renew.C:
			renewCtx, cancel := context.WithTimeout(ctx, g.Remaining/3)
			_, err := store.Renew(renewCtx, g.Session, 0, false)
			cancel()
			if errors.Is(err, backend.ErrExpired) {
				return err
			}
		}
	}
}
