package simbatest

import (
	"cmp"
	"container/heap"
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
)

// scheduler gives the messages, timers and effects of all processes one repeatable order. It runs
// one event, waits until all goroutines are blocked, and sorts what they have submitted meanwhile.
// Other goroutines call only now, leaseTime and submit.
//
// Each task starts, and continues after a call, at its own nanosecond, so equal timers of two tasks
// never race.
type scheduler struct {
	start  time.Time
	queue  eventQueue
	serial uint64
	ranks  map[actor.Ref]int // the order in which actors have started
	met    map[uint64]int    // the order in which goroutines have first submitted something
	steps  *atomic.Uint64    // for the watchdog
	idler  idler             // may be nil

	mu        sync.Mutex
	submitted []submission
	wake      chan struct{}
	skipped   time.Duration // the idle time that the lease clocks have not counted
	skipsFrom time.Duration // when they have stopped; zero while they run
}

// event is something that happens at a virtual time.
type event struct {
	at        time.Duration
	serial    uint64 // orders events of the same time
	gate      *gate  // nil if no pause delays the event
	cancelled bool
	timer     bool // of an actor, so it follows the lease clocks
	sweep     bool // the timer only removes notes that are gone, so it may be late
	watchdog  bool // the timer watches the user's code, whose silence is no idle time
	wakesCode bool // a call of the client may return because of it
	run       func()
}

// gate keeps the events of a paused process back.
type gate struct {
	closed bool
	held   []*event
}

// source says where a submission comes from. Those of one node are admitted in this order.
type source uint8

const (
	fromSpawn source = iota
	fromEvents
	fromActor // only one actor runs at a time, so these are in order already
	fromNetwork
	fromCaller // a message from any goroutine to an actor
	fromGoroutine
)

// submission is an event from another goroutine, with all that decides its place among the others.
type submission struct {
	*event
	delay      time.Duration
	node       int
	source     source
	receiver   actor.Ref // for fromSpawn and fromCaller
	label      string
	goroutine  uint64 // its id; the last resort, because only those of one parent usually ascend
	startsCode bool   // a function of the user has just started
	immediate  bool   // it runs before all events of the queue, and before time passes
}

func newScheduler(steps *atomic.Uint64) *scheduler {
	return &scheduler{start: time.Now(), ranks: make(map[actor.Ref]int), met: make(map[uint64]int), steps: steps, wake: make(chan struct{}, 1)}
}

func (s *scheduler) now() time.Duration { return time.Since(s.start) }

func (s *scheduler) submit(sub submission) {
	s.mu.Lock()
	s.submitted = append(s.submitted, sub)
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// after calls f after d, or when g opens if it is closed then. g may be nil.
func (s *scheduler) after(d time.Duration, g *gate, f func()) { s.push(d, &event{gate: g, run: f}) }

func (s *scheduler) push(d time.Duration, e *event) {
	s.serial++
	e.at, e.serial = s.now()+min(d, century), s.serial
	heap.Push(&s.queue, e)
}

// open lets the events of a gate run, before all later ones.
func (s *scheduler) open(g *gate) {
	for _, e := range g.held {
		heap.Push(&s.queue, e)
	}
	*g = gate{}
}

// runUntil runs events until done returns true, or limit has passed. It returns the result of done.
func (s *scheduler) runUntil(limit time.Duration, done func() bool) bool {
	end := s.now() + limit
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for ownInstant := false; ; {
		synctest.Wait()
		s.steps.Add(1)
		started, immediate := s.admit()
		for _, e := range immediate {
			e.run()
		}
		if ownInstant = ownInstant || started; immediate != nil {
			continue
		}
		if ownInstant {
			// Each function starts or continues at its own instant, so that equal timers of two never
			// fire together.
			ownInstant = false
			time.Sleep(time.Nanosecond)
			continue
		}
		if done() {
			return true
		}
		next := end
		if e := s.next(); e != nil && e.at <= s.now() {
			if heap.Pop(&s.queue); e.gate != nil && e.gate.closed {
				e.gate.held = append(e.gate.held, e)
			} else {
				e.run()
				ownInstant = e.wakesCode
			}
			continue
		} else if e != nil {
			next = min(e.at, end)
		}
		if s.now() >= end {
			return false
		}
		if !s.skipIdleTime(timer, end) {
			s.sleep(timer, next)
		}
	}
}

// sleep waits for a time, or for a submission.
func (s *scheduler) sleep(timer *time.Timer, until time.Duration) {
	timer.Reset(until - s.now())
	select {
	case <-timer.C:
	case <-s.wake:
	}
}

// next returns the earliest event that was not cancelled, or nil.
func (s *scheduler) next() *event {
	for len(s.queue) > 0 {
		if e := s.queue[0]; !e.cancelled {
			return e
		}
		heap.Pop(&s.queue)
	}
	return nil
}

// admit moves the submissions to the queue, in an order that Go's scheduler does not influence.
// It reports whether one of them says that a function of the user has started, and returns the
// events that must not wait in the queue.
func (s *scheduler) admit() (started bool, immediate []*event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	order := func(a, b submission) int {
		return cmp.Or(cmp.Compare(a.node, b.node), cmp.Compare(a.source, b.source),
			cmp.Compare(s.ranks[a.receiver], s.ranks[b.receiver]), cmp.Compare(a.label, b.label),
			cmp.Compare(s.met[a.goroutine], s.met[b.goroutine]), cmp.Compare(a.goroutine, b.goroutine))
	}
	slices.SortStableFunc(s.submitted, order)
	for _, sub := range s.submitted {
		if sub.source == fromSpawn {
			s.ranks[sub.receiver] = len(s.ranks) + 1
		}
	}
	slices.SortStableFunc(s.submitted, order) // again, for the messages to the new actors
	for _, sub := range s.submitted {
		if sub.immediate {
			immediate = append(immediate, sub.event)
		} else {
			s.push(sub.delay, sub.event)
		}
		if started = started || sub.startsCode; sub.goroutine != 0 && s.met[sub.goroutine] == 0 {
			s.met[sub.goroutine] = len(s.met) + 1
		}
	}
	s.submitted = s.submitted[:0]
	select {
	case <-s.wake:
	default:
	}
	return started, immediate
}

// eventQueue is a heap with the earliest event first.
type eventQueue []*event

func (q eventQueue) Len() int      { return len(q) }
func (q eventQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *eventQueue) Push(e any)   { *q = append(*q, e.(*event)) }

func (q eventQueue) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(q[i].at, q[j].at), cmp.Compare(q[i].serial, q[j].serial)) < 0
}

func (q *eventQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
