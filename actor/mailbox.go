//deterministic:ignore it is the production runtime

package actor

import (
	"sync"
	"sync/atomic"
)

// mailbox is an unbounded queue with one consumer. The consumer takes the whole queue at once, so
// that a burst costs one lock. While the queue is empty, it waits on a channel, so that an idle
// actor costs a parked goroutine and nothing more.
//
// A bounded channel would block senders or drop messages. Timers and stops are ordinary messages,
// because a second select case would double the cost of a receive.
type mailbox struct {
	mu      sync.Mutex
	queue   []letter
	wake    chan struct{}
	waiting bool // the consumer waits, and the next put must wake it
	away    bool // the consumer has left, and the next put must find another one
	closed  bool

	urgent    []*urgentLetter // these are in queue as well
	hasUrgent atomic.Bool
}

// letter is a message with its receiver: the actor of the mailbox, or a guest on its goroutine.
type letter struct {
	to  *process
	msg Message
}

// keepCap is the capacity of the largest buffer that an idle mailbox keeps. It is large enough that
// an actor under constant load allocates nothing, and small enough for many idle actors.
const keepCap = 32

// hostKeepCap replaces keepCap for an actor with guests. There are few of those, and all guests may
// send at the same time.
const hostKeepCap = 2048

func newMailbox() *mailbox { return &mailbox{wake: make(chan struct{}, 1)} }

// put adds l to the queue. ok is false if the mailbox is closed. If deserted is true, the mailbox has no consumer, and the caller
// must start one.
func (m *mailbox) put(l letter) (ok, deserted bool) {
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		return false, false
	}
	m.queue = append(m.queue, l)
	if u, ok := l.msg.(*urgentLetter); ok {
		m.urgent = append(m.urgent, u)
		m.hasUrgent.Store(true)
	}
	wake := m.waiting
	m.waiting = false
	deserted = m.away
	m.away = false
	m.mu.Unlock()
	if wake {
		// This never blocks: the channel has room for one value, and only the put that has cleared
		// waiting sends one.
		m.wake <- struct{}{}
	}
	return true, deserted
}

// leave lets the consumer do something else, if the queue is empty. It returns false if it is not.
func (m *mailbox) leave() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.away = len(m.queue) == 0
	return m.away
}

// rest is like leave, and also frees the buffer of an empty queue.
func (m *mailbox) rest() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.away = len(m.queue) == 0
	if m.away {
		m.queue = nil
	}
	return m.away
}

// comeBack makes the caller, which has left, the consumer again. It returns false if there is another one.
func (m *mailbox) comeBack() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	away := m.away
	m.away = false
	return away
}

// take waits for messages and returns all of them in order. handled is the slice that the previous
// call returned, with its letters cleared; take uses it for the new queue. While it waits, it
// keeps no buffer with a capacity above limit.
func (m *mailbox) take(handled []letter, limit int) []letter {
	m.mu.Lock()
	if len(m.queue) == 0 {
		// Free the large buffers that a burst of messages has left.
		if cap(handled) > limit {
			handled = nil
		}
		if cap(m.queue) > limit {
			m.queue = nil
		}
		m.waiting = true
		m.mu.Unlock()
		<-m.wake // the queue is not empty now, because only take empties it
		m.mu.Lock()
	}
	batch := m.queue
	m.queue = handled[:0]
	m.mu.Unlock()
	return batch
}

// close makes put refuse further messages, and returns the messages that are still in the queue.
// Only the consumer calls it.
func (m *mailbox) close() []letter {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	rest := m.queue
	m.queue = nil
	return rest
}
