package simba

import (
	"context"

	"github.com/simba-go/simba/internal/lifecycle"
	"github.com/simba-go/simba/term"
)

// Work may watch nothing but the context of a lock, which Close releases only after that work has
// returned. So Close cancels that context first. The callers of these methods hold the client's mutex.

// interruptWith cancels the contexts of l when the function that has taken it is cancelled.
func (l *Locks) interruptWith(f *lifecycle.Function) {
	afterFuncUntil(f, l.terms[0].engine().Context(), func() {
		l.client.mu.Lock()
		defer l.client.mu.Unlock()
		if !f.HasReturned() {
			l.interrupt()
		}
	})
}

// interruptIfClosing is for a lock that a call with ctx has just acquired. It spares a lock that a
// cancelled function takes for its cleanup.
func (l *Locks) interruptIfClosing(ctx context.Context) {
	if l.client.life.Closing.Err() == nil {
		return
	}
	if f := l.client.life.FunctionOf(ctx); f.IsActive() && (f.Err() == nil || ctx.Err() != nil) {
		l.interruptWith(f)
	}
}

// interruptLocks plans the cancellation for the locks that are held when Close begins. Any function
// may depend on a lock whose call had no function's context, so those come after all drains.
func (c *Client) interruptLocks() {
	var others []*Locks
	for r, from := range c.life.All() {
		switch l, ok := r.(*Locks); {
		case !ok || !l.isHeldWithoutFunction():
		case from.Function.IsActive():
			l.interruptWith(from.Function)
		default:
			others = append(others, l)
		}
	}
	if len(others) == 0 {
		return
	}
	c.running.Go(func() {
		if c.life.AwaitDrains(c.life.Stopped, c.params.RenewInterval/2) {
			c.mu.Lock()
			defer c.mu.Unlock()
			for _, l := range others {
				l.interrupt()
			}
		}
	})
}

func (l *Locks) interrupt() {
	if l.isHeldWithoutFunction() {
		for _, t := range l.terms {
			term.Interrupt(t.engine(), ErrHandover)
		}
	}
}
