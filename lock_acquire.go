package simba

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/internal/client/sharedtry"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// This file has the steps behind the calls of lock.go, rwlock.go and semaphore.go.

// waitFor acquires l, however long that takes.
func (c *Client) waitFor(ctx context.Context, l *Locks) (*Locks, error) {
	began := c.beginWait()
	acquired, err := withinWaitLimit(ctx, c, func(ctx context.Context) (*Locks, error) { return c.acquire(ctx, lock.Acquire{}, l) })
	c.reportWait("", began, err)
	return acquired, err
}

func firstLock(l *Locks, err error) (*Lock, error) {
	if err != nil {
		return nil, err
	}
	l.first = Lock{Term: l.terms[0], locks: l}
	return &l.first, nil
}

// runLocked runs fn under the lock that acquire returns.
func (c *Client) runLocked(ctx context.Context, name string, fn TaskFunc, acquire func() (*Lock, error)) error {
	if fn == nil {
		return fmt.Errorf("simba: the function to run under the lock %.128q is nil", name)
	}
	l, err := acquire()
	if err != nil {
		return err
	}
	fnCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer func() {
		if _, isLimited := waitLimitOf(ctx); isLimited || l.locks.mayBeLocal() {
			c.abandon(l.locks) // a silent store would hold up the caller's answer
			return
		}
		// The error is dropped: a slow release is not a failure of fn.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.params.RenewInterval)
		defer cancel()
		l.Release(ctx)
	}()
	if err := c.registerFunc(c.life.QuickCallerOf(ctx), l.locks, cancel); err != nil {
		return err
	}
	defer c.running.Done()
	ended := l.engine().Context()
	defer context.AfterFunc(ended, func() { cancel(context.Cause(ended)) })()
	err = c.callLocked(c.life.NewFunction(fnCtx, l.engine()), fn)
	return joinErrors(err, l.EnsureValid(0))
}

// callLocked calls fn as the function f, which runs under a lock. Close serves its calls,
// and does not wait for it when it calls Close.
func (c *Client) callLocked(f *lifecycle.Function, fn TaskFunc) (err error) {
	t := (*Term)(f.Lock)
	term.BeginWork(f.Lock, term.UnknownGoroutine)
	defer func() {
		f.End()
		if stalled := term.EndWork(f.Lock); stalled {
			err = task.StalledResult(err, !t.Valid())
		}
	}()
	f.ShareWith(f.Lock)
	return c.callers.Call(f, func(ctx context.Context) error { return fn(ctx, t) })
}

// registerFunc makes Close cancel the function that runs under l and wait for it, instead of releasing
// l at once. The caller calls c.running.Done when the function has returned.
func (c *Client) registerFunc(from lifecycle.Caller, l *Locks, cancel context.CancelCauseFunc) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.life.Admits(from) {
		return ErrClosed
	}
	l.cancelFunc = cancel
	c.running.Add(1)
	return nil
}

// acquire starts the actor of l, and waits until it has acquired the names.
func (c *Client) acquire(ctx context.Context, how lock.Acquire, l *Locks) (*Locks, error) {
	names := l.names
	if err := checkNames(names, c.checkName); err != nil {
		return nil, err
	}
	if err := c.checkMayWait(); err != nil {
		return nil, err
	}
	if ctx.Err() != nil {
		return nil, &NotAcquiredError{Names: names, Cause: contextError(ctx)}
	}
	if how.Once {
		c.abandonEnded(names)
	}
	l.behavior = lock.New(lock.Config{Names: names, Session: c.session, Sink: c.lockSink, Quiet: c.locksAreQuiet, Plain: true})
	l.ref = c.system.SpawnOn(c.session, "lock", l.resource())
	if err := c.registerFor(c.life.QuickCallerOf(ctx), l.resource()); err != nil {
		c.system.Stop(l.ref)
		return nil, err
	}
	answer, err := c.askForLock(ctx, l, how)
	if err == nil {
		err = c.adopt(ctx, l, answer.(lock.Acquired).Terms, ctx)
	}
	if err != nil {
		return nil, c.notAcquired(ctx, l, err)
	}
	return l, nil
}

// adopt makes l a lock that the program holds, whose contexts have the values of values. It fails if
// Close has begun meanwhile, and may be about to release l like a lock that still waits.
func (c *Client) adopt(ctx context.Context, l *Locks, terms []*term.Term, values context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosing() && !c.life.Admits(c.life.CallerOf(ctx)) {
		return ErrClosed
	}
	if err := c.checkKinds(l); err != nil { // the other one was acquired during the wait
		return err
	}
	l.values = values
	isPlain := l.permitKind() == ""
	for _, t := range terms {
		term.SetValues(t, &l.values)
		l.terms = append(l.terms, (*Term)(t))
		if isPlain && !l.ended { // all terms may have ended by now
			c.locks.AddPlain(t.Name(), l.resource())
		}
	}
	if l.isShared() && !l.ended {
		c.locks.AddShared(l.names[0], l.resource())
	}
	c.life.InterruptIfClosing(ctx, l.resource())
	return nil
}

// removeFromIndex removes l from client.locks for good. The caller holds the client's mutex.
func (l *Locks) removeFromIndex() {
	l.ended = true
	for _, name := range l.names {
		l.client.locks.Remove(name, l.resource())
	}
}

// notAcquired abandons the lock and returns the error for the caller.
func (c *Client) notAcquired(ctx context.Context, l *Locks, err error) error {
	if err == ErrClosed {
		l.requestRelease()
		c.unregister(l.resource()) // the lock's actor may never have started
		return err
	}
	last := c.unlessOutdated(c.abandon(l))
	if last == nil {
		last = c.view.Load().LastErr // the client may have no session
	}
	_, held := err.(*HeldError)
	_, clashes := err.(*NameError)
	switch {
	case held, clashes: // not errors.Is, because err may be the user's cause of ctx, which may match them
		return err
	case ctx.Err() == nil:
		return &NotAcquiredError{Names: l.names, Cause: err}
	}
	return &NotAcquiredError{Names: l.names, Cause: contextError(ctx), Last: last}
}

// unlessOutdated returns the error of a waiter's last attempt. If that names a holder, but the client
// cannot renew or open its session, it returns the store's error instead: the holder may be gone.
func (c *Client) unlessOutdated(last error) error {
	held, isHeld := last.(*HeldError)
	if v := c.view.Load(); isHeld && !held.isLocal() && v.State != session.Live && v.LastErr != nil {
		return v.LastErr
	}
	return last
}

// abandon gives up the names of l at once, so that other locks of this client can use them, and
// returns why l has not been acquired. The release at the store continues.
func (c *Client) abandon(l *Locks) error {
	c.mu.Lock()
	l.abandoned = true
	c.mu.Unlock()
	// The lock's actor gives up the names at the session before it answers. So a call that follows this
	// one finds them free.
	_, err := c.ask(context.Background(), l.ref, lock.Abandon{})
	return ignoreClosed(err)
}

// errNoAnswer is the Cause in the error of TryLock when the store is slow or unavailable.
var errNoAnswer = errors.New("the store did not answer within a renew interval")

func (c *Client) tryLock(ctx context.Context, name string) (*Lock, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, c.params.RenewInterval, errNoAnswer)
	defer cancel()
	for running := c.tries.Begin(name); running != nil; running = c.tries.Begin(name) {
		if err := c.awaitTry(ctx, name, running); err != nil {
			return nil, err
		}
	}
	l, err := firstLock(c.acquire(ctx, lock.Acquire{Once: true}, c.newLocks(name)))
	if held, ok := err.(*HeldError); ok && held.ThisClient {
		// A lock or an election that only waits for the name says nothing about its holder.
		if failure := c.storeFailure(); failure != nil && !c.holds(name) {
			err = &NotAcquiredError{Names: []string{name}, Cause: failure}
		}
	}
	c.tries.End(name, func() error { return errorForOthers(ctx, name, err) })
	return l, err
}

// errorForOthers returns what the result of an attempt means for the calls that have waited for it.
// It is nil if they need their own attempt, for example because the caller's ctx has ended this one.
func errorForOthers(ctx context.Context, name string, err error) error {
	switch {
	case err == nil:
		return &HeldError{Holder: Holder{Name: name}, ThisClient: true}
	case ctx.Err() == nil && errors.Is(err, ErrNotAcquired):
		return err
	}
	return nil
}

// abandonEnded abandons the latest locks of the names if all of their terms have ended. TryLock needs this:
// a term is invalid as soon as its deadline has passed, but the lock's actor learns of that a little later,
// and keeps the names of the lock until then.
func (c *Client) abandonEnded(names []string) {
	var latest []*Locks
	c.mu.Lock()
	for _, name := range names {
		if l, ok := c.locks.Plain(name); ok {
			latest = append(latest, (*Locks)(l))
		}
	}
	c.mu.Unlock()
	for _, l := range latest {
		if slices.ContainsFunc(l.terms, (*Term).Valid) {
			continue
		}
		if slices.ContainsFunc(l.terms, func(t *Term) bool { return t.Reason() == ReasonNone }) {
			// The session shares its mailbox with the lock, so it ends the terms first, for their true reason.
			c.session.Tell(session.Check{})
		}
		c.abandon(l)
	}
}

// awaitTry returns the error that follows from the attempt of a different call, or nil if none does.
func (c *Client) awaitTry(ctx context.Context, name string, running *sharedtry.Try) error {
	if err := c.checkMayWait(); err != nil {
		return err
	}
	switch _, err := receive(ctx, c, running.Done()); {
	case err == ErrClosed:
		return err
	case ctx.Err() != nil:
		return &NotAcquiredError{Names: []string{name}, Cause: contextError(ctx), Last: c.view.Load().LastErr}
	}
	return running.Err()
}

// storeFailure returns why the client cannot keep its session or acquire names, or nil.
func (c *Client) storeFailure() error {
	v := c.view.Load()
	return cmp.Or(v.LastErr, v.FailedAttempts.Err)
}

// holds reports whether a lock or an election of this client has a valid term of name.
func (c *Client) holds(name string) bool {
	isLeader, terms := c.termsOf(name)
	return isLeader || slices.ContainsFunc(terms, (*Term).Valid) // Valid reads the program's clock
}

// termsOf returns whether an election of this client leads name, and the terms that its locks have of it.
func (c *Client) termsOf(name string) (isLeader bool, terms []*Term) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := range c.life.All() {
		switch r := r.(type) {
		case *electionResource:
			if r.name == name && (*Election)(r).Term() != nil {
				return true, nil
			}
		case *lockResource:
			for _, t := range r.terms {
				if t.Name() == name {
					terms = append(terms, t)
				}
			}
		}
	}
	return false, terms
}

// isShared reports whether l is a permit or a read lock.
func (l *Locks) isShared() bool {
	return l.permitKind() == slots.Permit || l.permitKind() == slots.Read
}

// checkKinds returns a [*NameError] if the client holds a name of l in a way that does not go together
// with l. It needs the client's mutex.
func (c *Client) checkKinds(l *Locks) error {
	if l.permitKind() != "" && !l.isShared() {
		return nil // a write lock excludes them all
	}
	for _, name := range l.names {
		if why := c.locks.Clash(name, l.isShared()); why != "" {
			return &NameError{Name: name, Why: why}
		}
	}
	return nil
}
