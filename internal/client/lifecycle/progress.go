package lifecycle

import (
	"context"
	"sync"
	"time"

	"github.com/simba-go/simba/term"
)

// progress tells the callers of Close when work of the program has ended.
type progress struct {
	mu   sync.Mutex
	last time.Time     // zero if none has
	next chan struct{} // closed at the next end; nil if no caller waits
}

// NoteProgress says that work has ended in time. It has no effect before Close.
func (g *Registry) NoteProgress() {
	if g.givesUp.Load() == nil {
		return
	}
	p := &g.progress
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last = time.Now()
	if p.next != nil {
		close(p.next)
		p.next = nil
	}
}

// LastProgress returns the time of the last NoteProgress, or zero.
func (g *Registry) LastProgress() time.Time {
	g.progress.mu.Lock()
	defer g.progress.mu.Unlock()
	return g.progress.last
}

func (p *progress) awaited() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next == nil {
		p.next = make(chan struct{})
	}
	return p.next
}

// AwaitReturn waits until the function under t has returned, t has ended, or ctx is done.
func (g *Registry) AwaitReturn(ctx context.Context, t *term.Term) {
	for next := g.progress.awaited(); term.Goroutine(t) != 0; next = g.progress.awaited() {
		select {
		case <-next:
		case <-t.Context().Done():
			return
		case <-ctx.Done():
			return
		}
	}
}

// AwaitHolders returns when ctx is done, or Close does not wait for the holder of a lock.
func (g *Registry) AwaitHolders(ctx context.Context) {
	if g.Stopped.Err() != nil {
		waitFor(ctx, g.LocksEnded.Done())
	}
}
