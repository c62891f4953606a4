package stall

import (
	"maps"
	"sync"
	"time"

	"github.com/simba-go/simba/term"
)

// Overruns has the terms that have ended while their functions still run. The zero value is empty and
// safe for concurrent use.
type Overruns struct {
	mu    sync.Mutex
	since map[*term.Term]time.Time
}

// Check adds or removes a term that has ended.
func (o *Overruns) Check(t *term.Term) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if term.Goroutine(t) == 0 {
		delete(o.since, t)
		return
	}
	if o.since == nil {
		o.since = make(map[*term.Term]time.Time)
	}
	o.since[t] = time.Now()
}

// All returns the terms, and when each has ended.
func (o *Overruns) All() map[*term.Term]time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.since)
}
