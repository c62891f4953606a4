package simba

import (
	"context"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/lifecycle"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// Close hands over the client's work, and frees all its leases. It has two phases:
//
//  1. Elections and schedules stop as with [Election.Stop], groups leave, and calls of
//     [Client.OnceWith] that have a Drain begin it.
//  2. When these have ended, or one renew interval after the last [Drain], the other functions are
//     cancelled, such as those of [Client.WithLock]. When all functions have returned, the remaining
//     locks are released and the session is closed.
//
// Until a function has returned, it keeps full use of the client: its locks and permits stay valid, and
// it may make new calls, from any goroutine that has its context. It cannot start an election, a
// schedule or a group. All other calls fail with [ErrClosed] from the start, including those that wait.
//
// The context of a lock is cancelled with the function whose context was passed to take it. For other
// locks, that happens half a renew interval after the last drain, unless they are released by then.
//
// Close returns nil when all of that is done, all callbacks and tasks have returned, and the logger and
// the functions for events have received all events. It waits for a function that ignores its cancelled
// context, but closes the session after one lease duration. It does not wait for a logger or a function
// for events that has not returned for 5 seconds.
//
// ctx bounds the wait and not the work. Its deadline is kept. If ctx is cancelled, before or during
// the call, Close still waits for the longest [Drain], plus one renew interval for each phase that has
// work, so that a deferred Close frees all leases even when SIGTERM has cancelled ctx. If that is not
// enough, Close returns an error that matches the cause of ctx, and the work continues; call Close again
// to wait for it. The last results of schedules that are not durable may add a second to that wait.
// From within a callback, a task or a function under a lock, Close starts the work and returns nil.
func (c *Client) Close(ctx context.Context) error {
	c.startClosing()
	if c.callers.InCallback(ctx) {
		return nil
	}
	if _, ok := await(ctx, c.closed, c.closeGrace); !ok {
		return inProgress(ctx, "closing the client")
	}
	return nil
}

// startClosing refuses the callers outside of functions, fixes the times of Close, and starts its work.
func (c *Client) startClosing() {
	c.closeOnce.Do(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		last := c.params.RenewInterval
		if c.reporters.Load() > 0 { // schedules that are not durable write their last results first
			last += min(last, time.Second)
		}
		c.closeGrace = c.life.BeginClosing() + last
		c.interruptLocks()
		go c.shutDown()
	})
}

// shutDown stops all resources, closes the session, and ends the actors.
func (c *Client) shutDown() {
	defer close(c.closed)
	ended := c.life.EndAll(max(c.params.Lease, c.SessionSnapshot().Granted))
	c.flushSummaries(context.Background())
	// If the store does not answer, the session gives up when it would have expired anyway.
	if _, err := c.ask(context.Background(), c.session, session.Close{}); err == nil {
		// The actors of elections must run until they have called OnRevoked for each OnElected. After a
		// panic of the session's actor (err is not nil) some would wait for its answers for ever.
		<-ended
	}
	c.system.Shutdown(context.Background())
	c.running.Wait() // the actors have ended, so no new goroutine can start
	if c.liveness != nil {
		c.liveness.Close()
	}
	c.events.Close()
}

// discard closes a client whose Open has failed. It waits for up to a tenth of a second, so that a
// driver can return after its context is done, and Open leaves no goroutine behind.
func (c *Client) discard() {
	const grace = 100 * time.Millisecond
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	c.Close(ctx)
}

// flushSummaries writes the last results of Once, tasks and groups. It does not wait long
// for a store that fails.
func (c *Client) flushSummaries(ctx context.Context) {
	if !c.summarized.Load() || c.view.Load().State != session.Live {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, min(c.params.RenewInterval/2, 2*time.Second))
	defer cancel()
	_, _ = actor.Ask(ctx, c.summarizer, job.Flush{})
}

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
