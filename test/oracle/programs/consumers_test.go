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
	for name, story := range map[string]func(*consumers){
		"one is broken":            func(c *consumers) { c.breakFirst(1) },
		"one is healthy":           func(c *consumers) { c.breakFirst(consumerCount - 1) },
		"one dies":                 func(c *consumers) { c.cutOffFirst(1) },
		"one survives":             func(c *consumers) { c.cutOffFirst(consumerCount - 1) },
		"dependency down briefly":  func(c *consumers) { c.loseDependency(10 * time.Second) },
		"dependency down for long": func(c *consumers) { c.loseDependency(50 * time.Second) },
	} {
		services = append(services, service{name: "consumers/" + name, run: func(r *replica) {
			c := &consumers{cluster: r.cluster}
			for range consumerCount {
				c.join()
			}
			time.Sleep(30 * time.Second)
			story(c)
			c.awaitAllPartitions()
		}})
	}
}

const consumerCount, consumerPartitions = 6, 18

// consumers are the members of a group with continuous tasks.
type consumers struct {
	*cluster
	links  []*network
	broken atomic.Int64 // the tasks of this many members fail
	cutOff atomic.Int64 // the work of this many does not count
	worked sync.Map     // has each partition that has worked since the story
}

func (c *consumers) join() {
	number := int64(len(c.links))
	label := fmt.Sprint("r", number)
	c.links = append(c.links, &network{clock: c.clock, ledger: newLedger()})
	c.startOn(label, c.links[number])
	must(c.replicas[label].Share("orders", consumerPartitions, func(ctx context.Context, p int, _ *simba.Term) error {
		for ; ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
			if number < c.broken.Load() {
				return errors.New("connection refused")
			}
			if number >= c.cutOff.Load() {
				c.worked.Store(p, true)
			}
		}
		return ctx.Err()
	}))
	time.Sleep(830 * time.Millisecond)
}

func (c *consumers) breakFirst(n int64) { c.broken.Store(n) }

func (c *consumers) cutOffFirst(n int64) {
	c.cutOff.Store(n)
	for _, link := range c.links[:n] {
		link.stall(30 * time.Second)
	}
}

func (c *consumers) loseDependency(length time.Duration) {
	c.breakFirst(consumerCount)
	time.Sleep(length)
	c.breakFirst(0)
}

// awaitAllPartitions measures the time until each partition has worked again.
func (c *consumers) awaitAllPartitions() {
	c.worked.Clear()
	began := time.Now()
	for p := 0; p < consumerPartitions && time.Since(began) < time.Minute; {
		if _, ok := c.worked.Load(p); ok {
			p++
		} else {
			time.Sleep(200 * time.Millisecond)
		}
	}
	c.ledger.add("seconds to resume: all partitions", time.Since(began).Seconds())
	time.Sleep(40*time.Second - time.Since(began)) // all members close with a working store
}
