package week_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/simba-go/simba/actor"
)

// leaseClock is the monotonic clock of the store and of all clients. It can stand still while the
// wall clock goes on, as if all machines were suspended together. That skips the renewals and polls
// of idle hours, which would take 99% of the test's time.
type leaseClock struct {
	mu      sync.Mutex
	random  *rand.Rand
	zero    time.Time // of the readings; later after each skip
	stopped time.Time // zero while the clock runs
	resumed time.Time
	parked  []func() // check the timers that have fired during a skip
	running context.Context
	stop    func()        // cancels running
	wake    chan struct{} // closed at the end of a skip
}

var _ actor.Scheduler = (*leaseClock)(nil)

func newLeaseClock(seed uint64) *leaseClock {
	uptime := time.Duration(30+seed%370) * 24 * time.Hour
	c := &leaseClock{random: rand.New(rand.NewPCG(seed, 0)), zero: time.Now().Add(-uptime), resumed: time.Now()}
	c.running, c.stop = context.WithCancel(context.Background())
	return c
}

func (c *leaseClock) Now() actor.Instant {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now()
}

func (c *leaseClock) now() actor.Instant {
	if !c.stopped.IsZero() {
		return actor.Instant(c.stopped.Sub(c.zero))
	}
	return actor.Instant(time.Since(c.zero))
}

func (c *leaseClock) Random(n int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.random.Int64N(n)
}

func (c *leaseClock) Schedule(d actor.Delivery) (cancel func()) {
	if d.Delay <= 0 {
		d.Deliver()
		return func() {}
	}
	return c.afterFunc(d.Delay, d.Deliver)
}

// afterFunc calls f when the clock has advanced by d.
func (c *leaseClock) afterFunc(d time.Duration, f func()) (cancel func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	due := c.now().Add(d)
	var timer *time.Timer
	timer = time.AfterFunc(d, func() {
		c.mu.Lock()
		left := due.Sub(c.now())
		switch {
		case left > 0 && c.stopped.IsZero():
			timer.Reset(left)
		case left > 0:
			c.parked = append(c.parked, func() { timer.Reset(left) })
		}
		c.mu.Unlock()
		if left <= 0 {
			f()
		}
	})
	return func() { timer.Stop() }
}

// sleep waits until the clock has advanced by d.
func (c *leaseClock) sleep(d time.Duration) {
	done := make(chan struct{})
	c.afterFunc(d, func() { close(done) })
	<-done
}

// skipTo stops the clock until the wall clock shows t.
func (c *leaseClock) skipTo(t time.Time) {
	c.mu.Lock()
	c.stopped, c.wake = time.Now(), make(chan struct{})
	c.stop()
	c.mu.Unlock()

	time.Sleep(time.Until(t))

	c.mu.Lock()
	defer c.mu.Unlock()
	c.zero, c.stopped, c.resumed = c.zero.Add(time.Since(c.stopped)), time.Time{}, time.Now()
	c.running, c.stop = context.WithCancel(context.Background())
	for _, check := range c.parked {
		check()
	}
	c.parked = nil
	close(c.wake)
}

// awaitRunning waits for the end of a skip, and returns a context that ends with the next one.
func (c *leaseClock) awaitRunning() context.Context {
	for {
		c.mu.Lock()
		running, wake := c.running, c.wake
		c.mu.Unlock()
		if running.Err() == nil {
			return running
		}
		<-wake
	}
}

// sinceSkip returns for how long the clock has run without a skip.
func (c *leaseClock) sinceSkip() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.resumed)
}
