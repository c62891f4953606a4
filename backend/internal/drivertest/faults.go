package drivertest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

// Contenders is the number of contenders in [Contend].
const Contenders = 6

// ContendLease is the lease of these contenders. A call may take a quarter of it, so the TestMain of
// a slow server raises it.
var ContendLease = time.Second

// Contend lets contenders compete for one lease, each with its own driver, while inject causes faults
// of the server or the network. At most one contender may hold a valid lease at a time, and tokens must
// increase. After the faults, each contender must acquire the lease once more. It then leaves,
// because on a slow machine the last holder wins nearly every race.
func Contend(t *testing.T, open func(i int) backend.Driver, inject func()) {
	var history History
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	var patient atomic.Bool
	patient.Store(true)
	var leave [Contenders]context.CancelFunc
	for i := range Contenders {
		c := &Contender{
			Driver: open(i), ID: i, Lease: ContendLease, Clock: actor.SystemClock{}, Record: history.Record, Patient: &patient,
		}
		ctx, cancel := context.WithCancel(ctx)
		leave[i] = cancel
		running.Go(func() {
			if err := c.Run(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	Eventually(t, "a contender acquires the lease", func() bool { return history.Len() > 0 })
	patient.Store(false)
	inject()
	before := history.Len()
	patient.Store(true)
	Eventually(t, "each contender acquires the lease after the faults", func() bool {
		winners := history.Winners(before)
		for i := range winners {
			leave[i]()
		}
		return len(winners) == Contenders
	})
	stop()
	running.Wait()
	t.Logf("%d terms", history.Len())
	if err := history.Check(); err != nil {
		t.Error(err)
	}
}

// InjectNetworkFaults causes 12 random faults, one after the other: it cuts a connection, stalls it, or
// loses a part of the answers.
func InjectNetworkFaults(random testseed.Rand, networks []*proxy.Proxy) {
	const faults = 12
	for range faults {
		p := networks[random.IntN(len(networks))]
		switch random.IntN(4) {
		case 0:
			p.Cut()
		case 1:
			p.Stall()
		case 2:
			p.DropAnswers(random.IntN(500))
		case 3:
			p.CutAnswers(random.IntN(500))
		}
		time.Sleep(random.Duration(500 * time.Millisecond))
		p.Pass()
	}
	for _, p := range networks {
		p.Cut() // connections that have lost a part of an answer cannot be used again
	}
}

// StressBatches lets 16 sessions at a time acquire and release overlapping batches of names in
// different orders, while many sessions expire. Calls may only fail because the session has expired.
func StressBatches(t *testing.T, drivers ...backend.Driver) {
	const clients, rounds = 16, 25
	var running sync.WaitGroup
	for i := range clients {
		running.Go(func() {
			random := testseed.New(fmt.Sprint(t.Name(), i))
			for range rounds {
				err := stressSession(random, drivers[i%len(drivers)], Names(40))
				if err != nil && !errors.Is(err, backend.ErrExpired) {
					t.Errorf("client %d: %v", i, err)
					return
				}
			}
		})
	}
	running.Wait()
}

// stressSession opens a session that expires soon, and uses it.
func stressSession(random testseed.Rand, d backend.Driver, names []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	lease := time.Duration(20+random.IntN(200)) * time.Millisecond
	grant, err := d.Open(ctx, lease, "stress")
	if err != nil {
		return fmt.Errorf("open: %w", err)
	}
	for range 4 {
		random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		outcomes, err := d.Acquire(ctx, grant.Session, names[:1+random.IntN(len(names)-1)], backend.Mode(random.IntN(3)))
		if err != nil {
			return fmt.Errorf("acquire: %w", err)
		}
		leases := Won(outcomes)
		if err := d.Release(ctx, grant.Session, leases[random.IntN(len(leases)+1):]); err != nil {
			return fmt.Errorf("release: %w", err)
		}
		if _, err := d.Renew(ctx, grant.Session, 0, true); err != nil {
			return fmt.Errorf("renew: %w", err)
		}
	}
	if random.IntN(2) == 0 {
		return nil // the session expires
	}
	if err := d.CloseSession(ctx, grant.Session); err != nil {
		return fmt.Errorf("close: %w", err)
	}
	return nil
}
