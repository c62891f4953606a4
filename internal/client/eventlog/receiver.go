package eventlog

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/observe"
)

// maxQueuedEvents is the number of events that wait for one slow receiver. Further events are dropped.
const maxQueuedEvents = 1 << 16

// receiverTimeout is for how long Close waits for a receiver that does not return from a call.
const receiverTimeout = 5 * time.Second

// receiver calls a function with events, on a goroutine of its own. So a function that is slow, blocks or panics
// does not disturb the engine, which only appends to the queue.
type receiver struct {
	receive func(observe.Record)
	wake    chan struct{} // gets an element when an event arrives while the goroutine sleeps
	done    chan struct{} // closed when the goroutine has ended

	received atomic.Uint64 // number of calls of receive that have returned
	dropped  atomic.Uint64 // number of events that did not fit into the queue

	mu       sync.Mutex
	queue    []queuedEvent
	missing  int // events that were dropped after those in the queue
	sleeping bool
	closed   bool // no more events arrive
}

// queuedEvent is an event whose record is not complete yet. The goroutine of the receiver completes it, to keep the
// engine fast.
type queuedEvent struct {
	time  time.Time
	about *observe.Record // has the fields that are the same for all events of one actor
	event observe.Event
}

func (q queuedEvent) record() observe.Record {
	r := *q.about
	r.Time, r.Event = q.time, q.event
	r.Name, r.Token = observe.About(q.event)
	return r
}

func startReceiver(receive func(observe.Record)) *receiver {
	r := &receiver{receive: receive, wake: make(chan struct{}, 1), done: make(chan struct{})}
	go r.run()
	return r
}

// put adds an event to the queue. It never waits for the receiver.
func (r *receiver) put(e queuedEvent) {
	r.mu.Lock()
	switch {
	case r.closed:
	case len(r.queue) == maxQueuedEvents:
		r.missing++
		r.dropped.Add(1)
	default:
		r.queue = append(r.queue, e)
	}
	r.wakeUp()
}

// wakeUp lets the goroutine continue, and unlocks r.mu.
func (r *receiver) wakeUp() {
	wake := r.sleeping
	r.sleeping = false
	r.mu.Unlock()
	if wake {
		r.wake <- struct{}{} // does not block: the goroutine takes it before it sleeps again
	}
}

// run passes the events on until the receiver is closed.
func (r *receiver) run() {
	defer close(r.done)
	var batch []queuedEvent
	for {
		var missing int
		var closed bool
		if batch, missing, closed = r.next(batch); closed {
			return
		}
		for i, e := range batch {
			batch[i] = queuedEvent{} // for the garbage collector
			r.receive(e.record())
			r.received.Add(1)
		}
		if missing > 0 {
			r.receive(observe.Record{Time: time.Now(), Kind: observe.KindClient, Event: observe.Dropped{Count: missing}})
			r.received.Add(1)
		}
	}
}

// next waits for events and takes all of them. It reuses the memory of the last batch.
func (r *receiver) next(last []queuedEvent) (batch []queuedEvent, missing int, closed bool) {
	const keep = 1024 // more memory than for this many events is given back
	if cap(last) > keep {
		last = nil
	}
	for {
		r.mu.Lock()
		if len(r.queue) > 0 {
			batch, missing = r.queue, r.missing
			r.queue, r.missing = last[:0], 0
			r.mu.Unlock()
			return batch, missing, false
		}
		closed, r.sleeping = r.closed, true
		r.mu.Unlock()
		if closed {
			return nil, 0, true
		}
		<-r.wake
	}
}

// close ends the goroutine after it has passed on the events that are in the queue.
func (r *receiver) close() {
	r.mu.Lock()
	r.closed = true
	r.wakeUp()
}

// await waits until the goroutine has ended, or one call of the function has lasted too long.
func (r *receiver) await() {
	for {
		received := r.received.Load()
		timer := time.NewTimer(receiverTimeout)
		select {
		case <-r.done:
			timer.Stop()
			return
		case <-timer.C:
			if r.received.Load() == received {
				return
			}
		}
	}
}
