package main

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba/internal/testkit/proxy"
)

// Ten owners are replaced. The lease of 6 s is renewed every 2 s, so it ends 5 s after a failure on
// average; the rest is detection. Advisory locks have no lease, and show as "not taken over".
// redislock, redsync and the table leave renewals to the program, so the benchmark renews their
// locks.

// kill closes the connections of a client, as the system does when a process ends. New connections are not served.
func kill(p *proxy.Proxy) {
	p.Stall()
	p.Cut()
}

// owners is how many clients lose their locks in one turn.
const owners = 10

// takeover measures for how long a waiting client waits after the owner has begun to unlock the name or, with a fault, after the fault has hit
// the connections of the owner.
func takeover(fault func(*proxy.Proxy)) func(context.Context, config, *store, library) (figures, error) {
	return func(ctx context.Context, c config, s *store, l library) (figures, error) {
		waits := make([]time.Duration, owners)
		group, ctx := errgroup.WithContext(ctx)
		for i := range owners {
			group.Go(func() (err error) {
				// The owners leave at different times after their last renewals.
				waits[i], err = replace(ctx, c, s, l, "takeover-"+strconv.Itoa(i), c.lease/2+c.lease/3*time.Duration(i)/owners, fault)
				return err
			})
		}
		if err := group.Wait(); err != nil {
			return nil, err
		}
		slices.Sort(waits)
		f := figures{}
		if n, _ := slices.BinarySearch(waits, never); n < owners {
			f["not taken over"] = float64(owners - n)
			waits = waits[:n]
		}
		if len(waits) > 0 {
			f[perLock] = milliseconds(waits[(len(waits)-1)/2]+waits[len(waits)/2]) / 2
			f["longest ms"] = milliseconds(waits[len(waits)-1])
		}
		return f, nil
	}
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// never is the result of replace if the waiting client did not get the lock within three leases.
const never = time.Hour

// replace lets a client lock a name for a time, and returns for how long another client waits after that.
func replace(ctx context.Context, c config, s *store, l library, name string, held time.Duration, fault func(*proxy.Proxy)) (time.Duration, error) {
	o := s.options()
	o.renewed = func(time.Duration) {}
	first := o
	var p *proxy.Proxy
	if fault != nil {
		var err error
		if p, err = proxy.New(o.addr); err != nil {
			return 0, err
		}
		defer p.Close()
		o.lease = c.lease
		first = o.via(p)
	}
	owner, err := l.open(ctx, first)
	if err != nil {
		return 0, err
	}
	unlock, err := owner.lock(ctx, name)
	if err != nil {
		return 0, errors.Join(err, owner.close())
	}
	next, err := l.open(ctx, o)
	if err != nil {
		return 0, errors.Join(err, owner.close())
	}

	waitCtx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	var unlockNext func(context.Context) error
	var locked time.Time
	waiting := make(chan error, 1)
	go func() {
		var err error
		unlockNext, err = next.lock(waitCtx, name)
		locked = time.Now()
		waiting <- err
	}()
	sleep(ctx, held)
	left := time.Now()
	if fault == nil {
		err = unlock(ctx)
	} else {
		fault(p)
	}
	defer time.AfterFunc(3*c.lease, giveUp).Stop()
	errNext := <-waiting
	wait := locked.Sub(left)
	if errNext == nil {
		errNext = unlockNext(ctx)
	} else if waitCtx.Err() != nil && ctx.Err() == nil {
		wait, errNext = never, nil
	}
	if fault == nil {
		return wait, errors.Join(err, errNext, owner.close(), next.close())
	}
	p.Pass() // lets the owner notice that it has lost the lock; only some libraries return an error for that
	unlock(ctx)
	owner.close()
	return wait, errors.Join(errNext, next.close())
}
