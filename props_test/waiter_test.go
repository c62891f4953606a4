package props_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
)

// Whichever calls were cancelled or arrive late, a free name reaches a waiting process within its
// retry interval, and promptly where the store notifies. The time counts from the last late message.
// Package backend/internal/waitertest checks the same on real servers.
func TestFreeNameReachesAWaiter(t *testing.T) {
	const prompt = 20 * waiterLatency
	p := session.Defaults(15 * time.Second)
	retry := p.RenewInterval/2 + p.RetryJitter + prompt
	inTime, tooLate := p.RenewInterval/3, p.Lease
	backoff := 8 * p.MinBackoff // of a release that has timed out up to three times
	worlds := 500
	if testing.Short() {
		worlds = 100
	}
	for name, c := range map[string]waiterCase{
		"all notifications":                {allReleases, inTime, prompt},
		"all notifications, with timeouts": {allReleases, tooLate, prompt + backoff},
		"only handovers":                   {onlyHandovers, inTime, prompt},
		"only handovers, with timeouts":    {onlyHandovers, tooLate, retry},
		"no notifications":                 {noReleases, inTime, retry},
		"no notifications, with timeouts":  {noReleases, tooLate, retry},
	} {
		t.Run(name, func(t *testing.T) {
			random := testseed.New(t.Name())
			for i := range worlds {
				if err := newWaiterWorld(random.Uint64(), p, c).run(); err != nil {
					t.Fatalf("world %d of seed %d: %v", i, testseed.Seed(), err)
				}
			}
		})
	}
}

const waiterLatency = 5 * time.Millisecond

// announced says which releases a store reports to a process that waits for a single name.
type announced int

const (
	allReleases   announced = iota
	onlyHandovers           // as for a brief lock on PostgreSQL
	noReleases
)

type waiterCase struct {
	announced announced
	maxDelay  time.Duration // of an attempt or its answer
	maxUnused time.Duration // of the name, while a process waits
}

// waiterWorld has processes with one lock each at a time. All locks include the name "a".
type waiterWorld struct {
	*sim.Cluster
	waiterCase
	locks     map[*sim.Node]*sim.Lock
	isCalm    bool // no new message is late
	lateCount int  // late messages that are on their way
}

func newWaiterWorld(seed uint64, p session.Params, c waiterCase) *waiterWorld {
	w := &waiterWorld{Cluster: sim.NewCluster(sim.Random(seed), p), waiterCase: c, locks: map[*sim.Node]*sim.Lock{}}
	w.Network = w.deliver
	w.StoreFaults = sim.StoreFaults{NoNotifications: c.announced == noReleases, Exchanges: w.OneIn("exchanges", 2)}
	for i := range 3 {
		w.NewClient(fmt.Sprint("process-", i), 0, 1)
	}
	return w
}

func (w *waiterWorld) deliver(arrivals []time.Duration, _, to *sim.Node, msg actor.Message) []time.Duration {
	switch msg.(type) {
	case *backend.AcquireRequest, *backend.AcquireAnswer, *backend.ReleaseRequest, *backend.ReleaseAnswer:
		if !w.isCalm && w.OneIn("late", 4) {
			delay := w.Draw("delay", sim.Uniform(0, w.maxDelay))
			w.lateCount++
			w.In(delay, func() { w.lateCount-- })
			return append(arrivals, delay)
		}
	case *backend.Freed:
		wantsOneName := w.locks[to] != nil && len(w.locks[to].Names()) == 1
		if w.announced == onlyHandovers && wantsOneName && !w.Model.Inspect(w.Store.Now(), []string{"a"})[0].Held {
			return arrivals
		}
	}
	return append(arrivals, waiterLatency)
}

func (w *waiterWorld) run() error {
	for range 4 {
		for _, c := range w.Clients {
			if w.OneIn("the next caller", 2) {
				w.replaceLock(c)
			}
			w.RunFor(w.Draw("pause", sim.Exponential(w.maxDelay/20)))
		}
	}
	w.isCalm = true
	w.RunUntil(w.maxDelay, func() bool { return w.lateCount == 0 })
	isServed := func() bool { holder, waiters := w.state(); return holder != nil || waiters == 0 }
	for range w.Clients {
		if !w.RunUntil(w.maxUnused, isServed) && w.Err() == nil {
			return fmt.Errorf("the name is unused for %v, although a process waits", w.maxUnused)
		}
		if holder, _ := w.state(); holder != nil {
			w.locks[holder].Release()
			delete(w.locks, holder)
		}
	}
	return w.Err()
}

// replaceLock cancels or releases the lock of a process, and calls TryLock, Lock or LockAll.
func (w *waiterWorld) replaceLock(c *sim.Client) {
	if l := w.locks[c.Node]; l != nil {
		l.Abandon()
	}
	if w.OneIn("several names", 4) {
		w.locks[c.Node] = c.Lock(false, "a", "b")
	} else {
		w.locks[c.Node] = c.Lock(w.OneIn("tries once", 2), "a")
	}
}

func (w *waiterWorld) state() (holder *sim.Node, waiters int) {
	for node, l := range w.locks {
		if l.Terms() != nil {
			holder = node
		} else if !l.Acquired.Done() {
			waiters++
		}
	}
	return holder, waiters
}
