package programs_test

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// takenLock is held by the monitor all the time.
const takenLock = "taken"

// A cluster runs a program on two replicas.
type cluster struct {
	program
	began    time.Time
	clock    *clock
	ledger   *ledger
	network  *network
	connect  connector
	monitor  *simba.Client // its calls are neither delayed nor counted
	replicas map[string]*replica
	closing  sync.WaitGroup
	failing  atomic.Bool // all work fails
}

// A replica is one process of a program.
type replica struct {
	*simba.Client
	*cluster
	label      string
	warnings   warningCounter
	disconnect func()
}

func newCluster(p program) *cluster {
	clock, ledger := newClock(*seed), newLedger()
	return &cluster{
		program:  p,
		began:    time.Now(),
		clock:    clock,
		ledger:   ledger,
		network:  &network{latency: p.latency, clock: clock, ledger: ledger},
		connect:  newStore(p.cas, clock),
		replicas: map[string]*replica{},
	}
}

// run runs the program with a trouble, and returns the measures.
func (c *cluster) run(trouble func(*cluster)) map[string]float64 {
	return c.measure(func() {
		c.sleepUntil(2 * time.Second)
		c.start("a")
		c.sleepUntil(12 * time.Second)
		c.start("b")
		c.sleepUntil(troubleTime - 15*time.Second)
		c.ledger.add("attention: before the trouble", float64(len(c.needAttention())))
		trouble(c)
		c.sleepUntil(endTime)
		c.ledger.add("attention: at the end", float64(len(c.needAttention())))
	})
}

// measure lets the events happen beside a monitor, closes the replicas, and returns the measures.
func (c *cluster) measure(events func()) map[string]float64 {
	store, disconnect := c.connect(nil)
	defer disconnect()
	c.monitor = c.open(store, slog.DiscardHandler, simba.WithLease(time.Minute))
	defer c.monitor.Close(context.Background())
	must(c.monitor.Lock(context.Background(), takenLock))

	events()

	for _, label := range slices.Sorted(maps.Keys(c.replicas)) {
		c.stop(label)
	}
	c.closing.Wait()
	return c.ledger.measures()
}

func (c *cluster) open(store simba.Store, log slog.Handler, options ...simba.Option) *simba.Client {
	common := []simba.Option{simba.WithClock(c.clock), simba.WithLogger(slog.New(log))}
	return must(simba.Open(context.Background(), store, append(common, options...)...))
}

func (c *cluster) start(label string) { c.startOn(label, c.network) }

func (c *cluster) startOn(label string, link *network) {
	store, disconnect := c.connect(link)
	warnings := warningCounter{ledger: c.ledger, ofClose: new(atomic.Int64)}
	r := &replica{
		Client:     c.open(store, warnings, c.client...),
		warnings:   warnings,
		cluster:    c,
		label:      label,
		disconnect: disconnect,
	}
	c.replicas[label] = r
	for _, start := range c.starts {
		start(r)
	}
}

// stop closes a replica in the background, as a deferred Close does after SIGTERM.
func (c *cluster) stop(label string) {
	r := c.replicas[label]
	delete(c.replicas, label)
	c.ledger.add("alerts", float64(len(r.Snapshot().Warnings)))
	logf("replica %s closes", label)
	c.closing.Go(func() {
		defer r.disconnect()
		began := time.Now()
		r.warnings.closed(r.Close(cancelled()))
		c.ledger.add("seconds of Close", time.Since(began).Seconds())
		r.warnings.closed(r.Close(context.Background()))
		time.Sleep(time.Second) // for calls that are still on the network
	})
}

func (c *cluster) replace(old, next string) {
	c.stop(old)
	c.start(next)
}

// needAttention returns the jobs that need attention.
func (c *cluster) needAttention() (found []jobs.Job) {
	for _, job := range must(jobs.All(context.Background(), c.monitor)) {
		if job.NeedsAttention() {
			logf("%s needs attention: %s %s", job.Name, job.State, job.Error)
			found = append(found, job)
		}
	}
	return found
}

// until returns the time that remains until d after the start.
func (c *cluster) until(d time.Duration) time.Duration { return time.Until(c.began.Add(d)) }

func (c *cluster) sleepUntil(d time.Duration) { time.Sleep(c.until(d)) }
