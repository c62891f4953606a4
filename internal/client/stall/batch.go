package stall

import (
	"sync"
	"time"
)

const (
	// pausePerSearch leaves the client's mutex free for nine tenths of the time.
	pausePerSearch = 9
	// longestPause limits the delay of the next stall after a slow search.
	longestPause = 100 * time.Millisecond
)

// batch lets events that come close together share one search of a registry. The zero value is ready,
// and safe for concurrent use.
type batch[E any] struct {
	mu      sync.Mutex
	waiting []E
	busy    bool // a call of Add handles the waiting events
}

// Add passes e to handle, which returns how long its search has taken. If a different call is under
// way, that call handles e, and Add returns immediately.
func (b *batch[E]) Add(e E, handle func([]E) time.Duration) {
	b.mu.Lock()
	b.waiting = append(b.waiting, e)
	wasBusy := b.busy
	b.busy = true
	b.mu.Unlock()
	if wasBusy {
		return
	}
	var events []E
	defer func() {
		if events != nil { // handle has panicked, so the next call must continue
			b.mu.Lock()
			b.busy = false
			b.mu.Unlock()
		}
	}()
	for events = b.take(); events != nil; events = b.take() {
		time.Sleep(min(pausePerSearch*handle(events), longestPause))
	}
}

func (b *batch[E]) take() []E {
	b.mu.Lock()
	defer b.mu.Unlock()
	events := b.waiting
	b.waiting = nil
	b.busy = events != nil
	return events
}
