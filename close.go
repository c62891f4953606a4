package simba

import (
	"context"
	"time"

	"github.com/simba-go/simba/session"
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
// to wait for it. From within a callback, a task or a function under a lock, Close starts the work and
// returns nil.
func (c *Client) Close(ctx context.Context) error {
	c.startClosing()
	if c.callers.InCallback(ctx) {
		return nil
	}
	if _, ok := await(ctx, c.closed, c.firstPhase+c.params.RenewInterval); !ok {
		return inProgress(ctx, "closing the client")
	}
	return nil
}

// startClosing refuses the callers outside of functions, fixes the times of Close, and starts its work.
func (c *Client) startClosing() {
	c.closeOnce.Do(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.closing.reach()
		var drain time.Duration
		var first, second bool // the phase has work
		for r, from := range c.resources {
			drain = max(drain, drainTimeOf(r))
			if handsOverFirst(r, from) {
				first = true
			} else if isOutermostWork(r, from) {
				second = true
			}
		}
		c.firstPhase = drain
		if first && second {
			c.firstPhase += c.params.RenewInterval
		}
		c.drainsUntil = time.Now().Add(drain)
		c.interruptLocks()
		go c.shutDown(drain)
	})
}

func drainTimeOf(r resource) time.Duration {
	if d, ok := r.(drainer); ok {
		return d.drainTime()
	}
	return 0
}

// handsOverFirst reports whether r belongs to the first phase of Close.
func handsOverFirst(r resource, from caller) bool {
	switch r.(type) {
	case *Locks:
		return false
	case *onceCall:
		return drainTimeOf(r) > 0 && !from.isInside()
	}
	return !from.isInside()
}

// isOutermostWork reports whether r runs the user's code or waits for a lease, and no function is
// responsible for its end. The caller holds c.mu.
func isOutermostWork(r resource, from caller) bool {
	if l, ok := r.(*Locks); ok && l.isHeldWithoutFunction() {
		return false
	}
	return !from.isInside()
}

// shutDown stops all resources, closes the session, and ends the actors. No function drains for longer
// than drain, even if it starts later.
func (c *Client) shutDown(drain time.Duration) {
	defer close(c.closed)
	defer time.AfterFunc(drain, c.drained.reach).Stop()
	// One lease duration after the first phase, every handover has ended. What is left are tasks that
	// ignore their contexts and callbacks that do not return.
	lease := max(c.params.Lease, c.SessionSnapshot().Granted)
	ctx, cancel := c.untilAfterDrains(context.Background(), c.firstPhase-drain+lease)
	defer cancel()

	c.handOver(ctx)
	c.endFunctions(ctx)
	c.mu.Lock() // no resource registers after this
	c.stopped.reach()
	c.mu.Unlock()
	ended, _ := c.stopResources(func(resource, caller) bool { return true })
	waitFor(ctx, ended)

	c.flushSummaries()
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

// handOver is the first phase of Close.
func (c *Client) handOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, c.firstPhase)
	defer cancel()
	ctx, cancel = c.untilAfterDrains(ctx, c.params.RenewInterval)
	defer cancel()
	ended, _ := c.stopResources(handsOverFirst)
	waitFor(ctx, ended)
}

// untilAfterDrains returns a context that ends when nothing has drained for d.
func (c *Client) untilAfterDrains(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		c.awaitDrains(ctx, d)
		cancel()
	}()
	return ctx, cancel
}

// awaitDrains waits until nothing has drained for d. It returns false if ctx is done first.
func (c *Client) awaitDrains(ctx context.Context, d time.Duration) bool {
	for left := d; left > 0; left = d - c.sinceDrains() {
		select {
		case <-time.After(left):
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// sinceDrains returns for how long nothing has drained. An idle schedule ends immediately, so its
// Drain does not count.
func (c *Client) sinceDrains() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	since := time.Since(c.drainEnded)
	for r := range c.resources {
		if drainTimeOf(r) > 0 {
			since = 0
			break
		}
	}
	return max(since, time.Since(c.drainsUntil))
}

// endFunctions cancels the outermost functions, and waits until all have returned. A function may leave
// calls behind on other goroutines, which are the outermost ones of the next round.
func (c *Client) endFunctions(ctx context.Context) {
	for ctx.Err() == nil {
		ended, count := c.stopResources(isOutermostWork)
		if count == 0 {
			return
		}
		waitFor(ctx, ended)
	}
}

func waitFor(ctx context.Context, done <-chan struct{}) {
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// milestone is a point in the course of Close. It is a context that is done from then on.
type milestone struct {
	context.Context
	reach context.CancelFunc
}

func newMilestone() milestone {
	ctx, cancel := context.WithCancel(context.Background())
	return milestone{ctx, cancel}
}

// discard closes a client whose Open has failed. It waits for up to a tenth of a second, so that a
// driver can return after its context is done, and Open leaves no goroutine behind.
func (c *Client) discard() {
	const grace = 100 * time.Millisecond
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	c.Close(ctx)
}
