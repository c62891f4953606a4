//deterministic:ignore it is the production runtime

package actor

import "time"

// timer delivers msg to an actor after a delay. When it fires, the mailbox gets the timer instead of
// msg, so Stop can still prevent the delivery. Only the actor's goroutine uses it, except for fire.
type timer struct {
	process    *process
	msg        Message
	timer      *time.Timer // nil if the timer fired at once
	cancel     func()      // of a Scheduler, which takes the place of timer
	next, prev *timer      // in the list of the actor's pending timers
	done       bool        // delivered or stopped
}

func (t *timer) fire() { t.process.put(t) }

func (t *timer) Stop() bool {
	if t.done {
		return false
	}
	t.process.timers.remove(t)
	if t.timer != nil {
		t.timer.Stop()
	} else if t.cancel != nil {
		t.cancel()
	}
	return true
}

// timers is the list of an actor's pending timers, newest first. They are stopped when the actor
// ends, because a timer of an hour would otherwise keep the actor in memory for an hour.
type timers struct{ first *timer }

func (l *timers) add(t *timer) {
	if t.next = l.first; t.next != nil {
		t.next.prev = t
	}
	l.first = t
}

// remove removes t from the list, and reports whether it was pending.
func (l *timers) remove(t *timer) bool {
	if t.done {
		return false
	}
	t.done = true
	if t.prev != nil {
		t.prev.next = t.next
	} else {
		l.first = t.next
	}
	if t.next != nil {
		t.next.prev = t.prev
	}
	t.next, t.prev = nil, nil
	return true
}

func (l *timers) stop() {
	for l.first != nil {
		l.first.Stop()
	}
}
