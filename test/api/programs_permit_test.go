package api_test

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/sim"
)

const semaphoreName, rwLockName = "pool", "table"

// permitModel is what the judge knows of the semaphore and the read-write lock.
type permitModel struct {
	limit       int
	pool, table crowd
	held        []heldPermit
}

type heldPermit struct {
	client *programClient
	term   *simba.Term
	name   string
	slot   int // of a permit, or one of the constants below
}

const readSlot, writeSlot = -1, -2

// usePermit checks a permit, a read lock or a write lock against the others that are valid, and uses it for a while.
func (c *programClient) usePermit(key, name string, slot int, t *simba.Term) {
	c.judge.locked(func() {
		m := &c.permits
		m.held = slices.DeleteFunc(m.held, func(h heldPermit) bool { return !h.client.isValid(h.term) })
		if !c.isValid(t) {
			return
		}
		if name == semaphoreName && (slot < 0 || slot >= m.limit) {
			c.judge.violate(sim.WithinLimit, "%s has the slot %d of %d", c.id, slot, m.limit)
		}
		for _, h := range m.held {
			switch {
			case h.name != name:
			case slot >= 0 && slot == h.slot:
				c.judge.violate(sim.WithinLimit, "%s and %s have the slot %d", c.id, h.client.id, slot)
			case slot == writeSlot, h.slot == writeSlot:
				c.judge.violate(sim.WriterAlone, "%v of %s and %v of %s are valid", leaseOf(t), c.id, leaseOf(h.term), h.client.id)
			}
		}
		m.held = append(m.held, heldPermit{c, t, name, slot})
	})
	if slot != readSlot {
		c.checkpoint(context.Background(), key, t)
	} else if err := t.SaveCheckpoint(context.Background(), nil); !errors.Is(err, errors.ErrUnsupported) {
		c.t.Errorf("%s: saving the checkpoint of a read lock returned %v", c.id, err)
	}
	c.sleep(key, 3*time.Second)
}

// askForPermit makes a call that gets, uses and releases a permit or lock. On a healthy store, it is refused only because of another one.
func (c *programClient) askForPermit(key string, others *crowd, call func(context.Context) error) {
	timeout := c.below(key, 30*time.Second)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var leave func() bool
	var err error
	c.judge.locked(func() { leave = others.enter() })
	c.judge.call(c, "a call for a permit", func() { err = call(ctx) })
	time.Sleep(tolerance) // the store may still have the lease, or a place in its queue
	c.judge.locked(func() {
		refused := (!leave() || timeout < c.interval+tolerance) && errors.Is(err, simba.ErrNotAcquired)
		if err != nil && c.calm && !refused && !c.isClosing() {
			c.judge.violate(sim.WaitersServed, "%s: a call for a permit or a read-write lock fails without a reason: %v", c.id, err)
		}
	})
}

func (c *programClient) useSemaphore(key string) {
	s := draw(c.Semaphore)(semaphoreName, c.permits.limit)
	if c.roll(key, 2) == 0 {
		s = draw(s.Unordered)()
	}
	c.askForPermit(key, &c.permits.pool, func(ctx context.Context) error {
		if c.roll(key, 3) == 0 {
			return draw(s.WithPermit)(ctx, func(_ context.Context, slot int, t *simba.Term) error {
				c.usePermit(key, semaphoreName, slot, t)
				return nil
			})
		}
		p, err := draw(oneOf(&c.dice, key, s.Acquire, s.TryAcquire))(ctx)
		if err != nil {
			return err
		}
		c.usePermit(key, semaphoreName, draw(p.Slot)(), p.Term)
		return p.Release(context.Background())
	})
}

// useLocalPermit takes a permit that each process gets in time, from the store or from its own share.
func (c *programClient) useLocalPermit() {
	ctx := draw(simba.WaitAtMost)(context.Background(), c.lease+time.Second)
	var err error
	c.judge.call(c, "a call for a local permit", func() {
		vendor := draw(c.Semaphore("vendor", 100).OrLocal)(3)
		err = vendor.WithPermit(ctx, func(context.Context, int, *simba.Term) error { return nil })
	})
	if err != nil && c.calm && !c.isClosing() {
		c.judge.locked(func() { c.judge.violate(sim.WaitersServed, "%s: gets no permit despite OrLocal: %v", c.id, err) })
	}
}

func (c *programClient) useRWLock(key string) {
	rw := draw(c.RWLock)(rwLockName)
	slot, wait, try, with := readSlot, rw.RLock, rw.TryRLock, rw.WithRLock
	if c.roll(key, 2) == 0 {
		slot, wait, try, with = writeSlot, rw.Lock, rw.TryLock, rw.WithLock
	}
	c.askForPermit(key, &c.permits.table, func(ctx context.Context) error {
		if c.roll(key, 3) == 0 {
			return draw(with)(ctx, func(_ context.Context, t *simba.Term) error {
				c.usePermit(key, rwLockName, slot, t)
				return nil
			})
		}
		l, err := draw(oneOf(&c.dice, key, wait, try))(ctx)
		if err != nil {
			return err
		}
		c.usePermit(key, rwLockName, slot, l.Term)
		return l.Release(context.Background())
	})
}
