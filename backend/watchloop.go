package backend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
)

// The back-off between a Watch that failed and the next one.
const (
	minWatchBackoff = 100 * time.Millisecond
	maxWatchBackoff = 10 * time.Second
)

// watchLinger is for how long Watch goes on after the last name has lost its last subscriber. A client that locks
// and unlocks often would otherwise open a new connection to the server for each wait.
const watchLinger = 10 * time.Second

// watchLoop is the part of [server] that calls the driver's Watch, again after each failure. Watch runs only
// while a name has a subscriber, or had one shortly before: most clients hold the names that they want most of the
// time, and should then cost the store no poll and no subscription.
type watchLoop struct {
	watcher     Watcher // nil if the driver has no Watch
	subscribers Subscribers
	set         *NameSet // the names with subscribers, for the driver to read

	watchCtx   context.Context    // the context of the current Watch, nil if there is none
	cancel     context.CancelFunc // cancels running
	startedAt  actor.Instant      // when the current Watch began
	lingering  actor.Timer        // nil unless the current Watch has no names
	backoff    time.Duration      // before the next Watch, if the current one fails
	backingOff bool
}

// Messages to the actor from Watch's goroutine and from the back-off timer.
type (
	// namesFreed says that the driver has reported names that may be vacant.
	namesFreed struct{ names []string }
	// watchEnded says that Watch has returned.
	watchEnded struct{ err error }
	// retryWatch says that the back-off is over.
	retryWatch struct{}
	// endWatch says that Watch has had no names for watchLinger.
	endWatch struct{}
)

func newWatchLoop(w Watcher) *watchLoop {
	return &watchLoop{watcher: w, set: NewNameSet(), backoff: minWatchBackoff} //deterministic:ignore the set takes a lock only for the driver's goroutine
}

func (l *watchLoop) update(ctx actor.Context, m *WatchRequest) {
	if l.watcher == nil {
		return
	}
	l.set.SetSession(m.Session) //deterministic:ignore the set takes a lock only for the driver's goroutine
	if joined, left := l.subscribers.Update(m); len(joined)+len(left) > 0 {
		l.set.Update(joined, left) //deterministic:ignore the set takes a lock only for the driver's goroutine
	}
	if len(m.Observed) > 0 {
		l.set.Observe(m.Observed...) //deterministic:ignore the set takes a lock only for the driver's goroutine
	}
	if len(m.Awaited) > 0 {
		l.set.Await(m.Awaited...) //deterministic:ignore only the driver's goroutine receives them
	}
	l.startOrStop(ctx)
}

// startOrStop starts Watch if there are names to watch, and makes it end after watchLinger if there are none.
func (l *watchLoop) startOrStop(ctx actor.Context) {
	needed := l.set.Len() > 0 //deterministic:ignore the set takes a lock only for the driver's goroutine
	if needed && l.lingering != nil {
		l.lingering.Stop()
		l.lingering = nil
	}
	switch {
	case needed && l.watchCtx == nil && !l.backingOff:
		l.start(ctx)
	case !needed && l.watchCtx != nil && l.lingering == nil:
		l.lingering = ctx.After(watchLinger, endWatch{})
	}
}

// end cancels a Watch that has had no names for a while.
func (l *watchLoop) end() {
	l.lingering = nil
	if l.watchCtx != nil {
		l.cancel()
	}
}

func (l *watchLoop) start(ctx actor.Context) {
	running, cancel := context.WithCancel(context.Background())
	l.watchCtx, l.cancel, l.startedAt = running, cancel, ctx.Now()
	self := ctx.Self()
	if l.set.receiver == nil { // later, a driver may still read it
		l.set.receiver = self
	}
	vacated := func(names ...string) {
		if running.Err() == nil { // the driver may call vacated after Watch was cancelled
			self.Tell(&namesFreed{names: slices.Clone(names)})
		}
	}
	ctx.Go(func(lifetime context.Context) actor.Message {
		defer context.AfterFunc(lifetime, cancel)() //deterministic:ignore it is on the driver's goroutine
		_, err := recoverPanic(running, "watch", func(ctx context.Context) (struct{}, error) {
			return struct{}{}, l.watcher.Watch(ctx, l.set, vacated)
		})
		if lifetime.Err() != nil {
			return nil // the actor has ended
		}
		return &watchEnded{err: err}
	})
}

func (l *watchLoop) notify(ctx actor.Context, m *namesFreed) { l.subscribers.Notify(ctx, m.names...) }

func (l *watchLoop) ended(ctx actor.Context, m *watchEnded) {
	cancelled := l.watchCtx.Err() != nil
	l.cancel()
	l.watchCtx = nil
	if cancelled {
		l.startOrStop(ctx) // names may have been added since the cancellation
		return
	}
	if m.err == nil {
		m.err = errors.New("the driver's Watch returned nil before its context was done")
	}
	if ctx.Now().Sub(l.startedAt) > maxWatchBackoff {
		l.backoff = minWatchBackoff // this Watch worked for a while before it failed
	}
	// Jitter spreads clients that lost the same store at the same moment.
	delay := l.backoff + time.Duration(ctx.Random(int64(l.backoff/2)))
	l.backoff = min(2*l.backoff, maxWatchBackoff)
	l.backingOff = true
	ctx.After(delay, retryWatch{})
	ctx.Report(&WatchError{Err: m.err, Retry: delay})
}

// WatchError is what the actor of a driver reports when the driver's Watch has failed, for example
// because the server was restarted. The actor calls Watch again.
type WatchError struct {
	Err   error         // what Watch returned
	Retry time.Duration // the delay of the next call
}

// Error names the delay and the cause.
func (e *WatchError) Error() string {
	return fmt.Sprintf("simba: backend: watching for vacant names failed, next try in %v: %v", e.Retry, e.Err)
}

// Unwrap returns Err.
func (e *WatchError) Unwrap() error { return e.Err }

func (l *watchLoop) retry(ctx actor.Context) {
	l.backingOff = false
	l.startOrStop(ctx)
}
