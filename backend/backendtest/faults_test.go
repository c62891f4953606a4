package backendtest

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

// fault is a fault that tests inject into a store, and the checks that must find it.
type fault struct {
	name    string
	foundBy []string
	inject  func(d *faultyStore)
	// The configuration of the suite for this fault.
	realTime bool
	patience time.Duration // for faults that a check finds by a timeout
	restart  func(*memory.Model) (reopen, wipe func(testing.TB) backend.Driver)
	restore  func(saved *memory.Model) backend.Driver
	peer     func(d *faultyStore) // injects a fault into each Peer
}

func (f fault) config() Config {
	c := Config{Lease: 60 * time.Millisecond, Patience: f.patience, MayRaiseTokens: true, OmitsUnlisted: true, SkipsSeries: true}
	c.Open = func(tb testing.TB) Store {
		model := memory.NewModel(memory.Config{Wall: wall})
		store, clock := newHealthyStore(model)
		result := Store{Advance: clock.advance, SetBack: clock.setBack}
		if f.realTime {
			store, result.Advance = memory.New(), nil
		}
		d := &faultyStore{Store: store, model: model, clock: clock, checkEnded: make(chan struct{})}
		tb.Cleanup(func() { close(d.checkEnded) })
		if f.inject != nil {
			f.inject(d)
		}
		if f.restart != nil {
			result.Reopen, result.Wipe = f.restart(model)
		}
		if f.restore != nil {
			result.Save = func(testing.TB) func(testing.TB) backend.Driver {
				saved := model.Clone()
				return func(testing.TB) backend.Driver { return f.restore(saved) }
			}
		}
		if f.peer != nil {
			result.Peer = func(testing.TB) backend.Driver {
				peer := &faultyStore{Store: store, model: model, clock: clock, checkEnded: d.checkEnded}
				f.peer(peer)
				return peer
			}
		}
		result.SkewedPeer = func(_ testing.TB, skew time.Duration) backend.Driver {
			peer := &faultyStore{Store: store, skew: skew}
			f.inject(peer)
			return peer
		}
		result.Driver = d
		return result
	}
	return c
}

// faultyStore is a store in which a fault replaces some operations.
type faultyStore struct {
	*memory.Store
	model      *memory.Model
	clock      *clock
	checkEnded chan struct{} // closed when the check has ended
	mu         sync.Mutex    // for the faults' own state

	skew          time.Duration // of the client's clock
	floor         uint64        // from RaiseTokens
	blocks        bool          // in Receive, for an AcquireRequest
	acquiresFirst bool          // in Exchange
	extendedHooks
	countHooks

	open         func(ctx context.Context, lease time.Duration, label string) (backend.Grant, error)
	renew        func(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error)
	acquire      func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error)
	release      func(ctx context.Context, session string, leases []backend.Lease) error
	closeSession func(ctx context.Context, session string) error
	inspect      func(ctx context.Context, names []string) ([]backend.Holder, error)
	watch        func(ctx context.Context, set *backend.NameSet, vacated func(...string)) error
	note         func(ctx context.Context, session string, l backend.Lease, note backend.Note) (backend.Note, bool, error)
	take         func(ctx context.Context, session string, from backend.Holder) (bool, time.Duration, error)
}

func (d *faultyStore) Behavior() actor.Behavior {
	healthy := d.Store.Behavior()
	return actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		if _, ok := msg.(*backend.AcquireRequest); ok && d.blocks {
			time.Sleep(time.Millisecond)
		}
		healthy.Receive(ctx, msg)
	})
}

func (d *faultyStore) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	if d.open != nil {
		return d.open(ctx, lease, label)
	}
	return d.Store.Open(ctx, lease, label)
}

func (d *faultyStore) Renew(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
	if d.renew != nil {
		return d.renew(ctx, session, known, full)
	}
	return d.Store.Renew(ctx, session, known, full)
}

func (d *faultyStore) Acquire(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	if d.acquire != nil {
		return d.acquire(ctx, session, names, mode)
	}
	return d.Store.Acquire(ctx, session, names, mode)
}

func (d *faultyStore) Release(ctx context.Context, session string, leases []backend.Lease) error {
	if d.release != nil {
		return d.release(ctx, session, leases)
	}
	return d.Store.Release(ctx, session, leases)
}

func (d *faultyStore) CloseSession(ctx context.Context, session string) error {
	if d.closeSession != nil {
		return d.closeSession(ctx, session)
	}
	return d.Store.CloseSession(ctx, session)
}

func (d *faultyStore) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	if d.inspect != nil {
		return d.inspect(ctx, names)
	}
	return d.Store.Inspect(ctx, names)
}

func (d *faultyStore) Watch(ctx context.Context, set *backend.NameSet, vacated func(...string)) error {
	if d.watch != nil {
		return d.watch(ctx, set, vacated)
	}
	return d.Store.Watch(ctx, set, vacated)
}

func (d *faultyStore) PutNote(ctx context.Context, session string, l backend.Lease, note backend.Note) (backend.Note, bool, error) {
	if d.note != nil {
		return d.note(ctx, session, l, note)
	}
	return d.Store.PutNote(ctx, session, l, note)
}

func (d *faultyStore) Take(ctx context.Context, session string, from backend.Holder) (bool, time.Duration, error) {
	if d.take != nil {
		return d.take(ctx, session, from)
	}
	return d.Store.Take(ctx, session, from)
}

func (d *faultyStore) GreatestToken(context.Context) (uint64, error) { return d.floor, nil }

func (d *faultyStore) RaiseTokens(_ context.Context, floor uint64) error {
	d.floor = floor
	return nil
}

// currentToken returns the token of the lease of name, or 0 if it is vacant.
func (d *faultyStore) currentToken(name string) uint64 {
	h, _ := d.Store.Inspect(context.Background(), []string{name})
	return h[0].Token
}

// shortPatience is the patience for faults that a check finds by a timeout.
const shortPatience = 300 * time.Millisecond

func faults() []fault {
	return slices.Concat(sessionFaults(), leaseFaults(), queueFaults(), inspectFaults(), callFaults(), watchFaults(), restartFaults(), noteFaults(), extendedFaults(), takeFaults(), busyFaults(), clockFaults(), countFaults())
}
