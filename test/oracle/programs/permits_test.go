package programs_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba"
)

func init() {
	add := func(name string, latency time.Duration, story func(*vendor)) {
		services = append(services, service{name: "permits/" + name, run: func(r *replica) {
			v := newVendor(r.cluster, latency)
			story(v)
			v.calls.Wait()
		}})
	}
	add("short waits", 0, (*vendor).serveSteadily)
	add("order", 0, (*vendor).serveInOrder)
	add("order on a slow store", 400*time.Millisecond, (*vendor).serveInOrder)
	add("a waiter is cut off and returns", 0, (*vendor).cutOffWaiter)
	add("timeouts behind a waiter that is cut off", 0, (*vendor).timeOutBehindWaiter)
}

const vendorReplicas, vendorLimit = 6, 4

// A vendor is called by replicas that share a semaphore.
type vendor struct {
	*cluster
	links   []*network
	calls   sync.WaitGroup
	holders atomic.Int64
}

func newVendor(c *cluster, latency time.Duration) *vendor {
	v := &vendor{cluster: c}
	for i := range vendorReplicas {
		v.links = append(v.links, &network{latency: latency, clock: c.clock, ledger: newLedger()})
		c.startOn(fmt.Sprint("r", i), v.links[i])
	}
	return v
}

// call runs work under a permit of a replica, in the background.
func (v *vendor) call(replica int, work func(slot int)) {
	semaphore := v.replicas[fmt.Sprint("r", replica)].Semaphore("vendor", vendorLimit)
	v.calls.Go(func() {
		check(semaphore.WithPermit(context.Background(), func(_ context.Context, slot int, _ *simba.Term) error {
			if v.holders.Add(1) > vendorLimit {
				v.ledger.add("overlaps", 1)
			}
			defer v.holders.Add(-1)
			work(slot)
			v.ledger.add("work done", 1)
			return nil
		}))
	})
}

// serveSteadily lets two replicas ask at a time, so that one has to wait for the turn of the other.
func (v *vendor) serveSteadily() {
	for i := range 100 {
		v.call(i%vendorReplicas, func(int) { time.Sleep(50 * time.Millisecond) })
		v.call((i+1)%vendorReplicas, func(int) { time.Sleep(50 * time.Millisecond) })
		time.Sleep(200 * time.Millisecond)
	}
	for _, link := range v.links {
		v.ledger.add(read, link.ledger.measures()[read])
	}
}

// fill lets the first replica hold all permits until the returned function is called.
func (v *vendor) fill() (release func()) {
	var taken sync.WaitGroup
	taken.Add(vendorLimit)
	done := make(chan struct{})
	for range vendorLimit {
		v.call(0, func(int) {
			taken.Done()
			<-done
		})
	}
	taken.Wait()
	return func() { close(done) }
}

// serveInOrder frees all permits while four replicas wait. Each must get the next slot.
func (v *vendor) serveInOrder() {
	release := v.fill()
	for i := range vendorLimit {
		v.call(i+1, func(slot int) {
			if slot != i {
				v.ledger.add("out of order", 1)
			}
			time.Sleep(time.Minute)
		})
		time.Sleep(3 * time.Second)
	}
	release()
}

// cutOffWaiter frees all permits while the first waiter does not reach the store. It returns before
// its session ends.
func (v *vendor) cutOffWaiter() {
	release := v.fill()
	var first sync.Once
	var released time.Time
	for i := 1; i < vendorReplicas; i++ {
		for range 3 {
			v.call(i, func(int) {
				first.Do(func() { v.ledger.add("seconds to resume", time.Since(released).Seconds()) })
				time.Sleep(2 * time.Second)
			})
		}
		time.Sleep(100 * time.Millisecond)
	}
	v.links[1].stall(6 * time.Second)
	released = time.Now()
	release()
}

// timeOutBehindWaiter lets more callers than there are permits wait behind a replica that does not
// reach the store. Those that give up must learn that the semaphore is held.
func (v *vendor) timeOutBehindWaiter() {
	release := v.fill()
	v.call(1, func(int) {})
	time.Sleep(300 * time.Millisecond)
	v.links[1].stall(8 * time.Second)
	release()
	time.Sleep(time.Second)
	semaphore := v.replicas["r2"].Semaphore("vendor", vendorLimit)
	for range 2 * vendorLimit {
		v.calls.Go(func() {
			wait, cancel := context.WithTimeout(context.Background(), 4*time.Second)
			defer cancel()
			permit, err := semaphore.Acquire(wait)
			if err == nil {
				time.Sleep(5 * time.Second)
				check(permit.Release(wait))
			} else if !errors.As(err, new(*simba.HeldError)) {
				v.ledger.add("false outages", 1)
			}
		})
	}
}
