// Package lifetime ties the goroutines of a store to the time between its opening and its Close.
package lifetime

import (
	"context"
	"sync"
)

// Lifetime lasts from [New] until [Lifetime.End]. It is safe for concurrent use.
type Lifetime struct {
	ctx     context.Context
	cancel  context.CancelFunc
	mu      sync.Mutex // orders Go and End, so that no goroutine starts during Wait
	running sync.WaitGroup
}

// New begins a lifetime.
func New() *Lifetime {
	l := &Lifetime{}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Context returns a context that End cancels.
func (l *Lifetime) Context() context.Context { return l.ctx }

// Done returns a channel that End closes.
func (l *Lifetime) Done() <-chan struct{} { return l.ctx.Done() }

// Ended reports whether End was called.
func (l *Lifetime) Ended() bool { return l.ctx.Err() != nil }

// Go runs f in a goroutine, with the context of the lifetime. After End, it only returns false.
func (l *Lifetime) Go(f func(ctx context.Context)) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Ended() {
		return false
	}
	l.running.Go(func() { f(l.ctx) })
	return true
}

// End cancels the context. It can be called again.
func (l *Lifetime) End() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancel()
}

// Wait waits for the goroutines that Go has started. Call it after End.
func (l *Lifetime) Wait() { l.running.Wait() }
