package simbatest

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/summary"
)

// node is the clock and the [actor.Scheduler] of one process, or of the store, in [Check].
type node struct {
	scheduler    *scheduler
	id           int
	latency      time.Duration // of messages to and from the store
	random       *rand.Rand    // only one actor or event runs at a time
	actors       gate
	effects      gate
	onTransition func(actor.Transition)                // may be nil
	onKey        func(name, key string)                // may be nil
	intercept    func(actor.Delivery) (deliver func()) // may be nil

	mu    sync.Mutex
	since time.Duration // the lease time at which the clock showed base
	base  actor.Instant
	rate  float64
}

// sweepTimers only remove notes that are gone or obsolete.
var sweepTimers = []string{reflect.TypeFor[notestore.SweepDue]().String(), reflect.TypeFor[summary.CleanupDue]().String()}

// innerActors get most messages of a client, and answer no call of the user's code directly.
var innerActors = []string{"store", "session", "notes", "listener"}

func newNode(s *scheduler, id int, seed uint64) *node {
	n := &node{scheduler: s, id: id, random: rand.New(rand.NewPCG(seed, uint64(id))), rate: 1}
	n.latency = n.around(2 * time.Millisecond)
	return n
}

// around returns a random duration from half of d to one and a half.
func (n *node) around(d time.Duration) time.Duration { return d/2 + time.Duration(n.Random(int64(d))) }

// Random implements [actor.Scheduler].
func (n *node) Random(limit int64) int64 { return n.random.Int64N(limit) }

// Now implements [actor.Clock].
func (n *node) Now() actor.Instant {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.base.Add(time.Duration(float64(n.scheduler.leaseTime()-n.since) * n.rate))
}

// setClock moves the clock ahead by jump, and sets its rate.
func (n *node) setClock(jump time.Duration, rate float64) {
	now := n.Now()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.base, n.since, n.rate = now.Add(jump), n.scheduler.leaseTime(), rate
}

// Schedule implements [actor.Scheduler].
func (n *node) Schedule(d actor.Delivery) (cancel func()) {
	e := &event{gate: &n.actors, run: d.Deliver, timer: d.Delay > 0}
	if n.intercept != nil { // the node of a process
		e.run, e.wakesCode = n.intercept(d), !e.timer && !slices.Contains(innerActors, d.To.String())
		e.sweep = d.Delay > tickCheckInterval && slices.Contains(sweepTimers, messageType(d))
		e.watchdog = messageType(d) == "watchdog.check"
	}
	sub := submission{event: e, source: fromCaller, receiver: d.To}
	if _, ok := d.Message.(actor.Started); ok {
		sub.source, sub.label, sub.goroutine = fromSpawn, d.To.String(), goroutineID()
	} else if d.ByActor {
		n.mu.Lock()
		sub.source, sub.receiver = fromActor, nil
		sub.delay = time.Duration(math.Ceil(float64(min(d.Delay, century)) / n.rate))
		n.mu.Unlock()
	}
	n.submit(sub)
	return func() { e.cancelled = true }
}

// ObserveTransition implements [actor.TransitionObserver].
func (n *node) ObserveTransition(t actor.Transition) {
	if n.onTransition != nil {
		n.submit(submission{source: fromActor, event: &event{run: func() { n.onTransition(t) }}})
	}
}

// ObserveKey is called by [simba.Client.Once], before the store hears of the key.
func (n *node) ObserveKey(name, key string) {
	if n.onKey != nil {
		n.submit(submission{source: fromEvents, event: &event{run: func() { n.onKey(name, key) }}})
	}
}

func (n *node) submit(sub submission) {
	sub.node = n.id
	n.scheduler.submit(sub)
}

// call makes the scheduler call f. It does not wait for that.
func (n *node) call(f func()) {
	n.submit(submission{source: fromGoroutine, goroutine: goroutineID(), event: &event{run: f}})
}
