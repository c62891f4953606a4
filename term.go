package simba

import (
	"context"
	"time"

	"github.com/simba-go/simba/term"
)

// Term is one stretch of time in which this client holds one lease. All methods are safe for
// concurrent use. A term that has ended stays ended: when the client wins the same name again,
// it gets a new Term.
type Term term.Term

// engine returns the same term as the type that the engine uses.
func (t *Term) engine() *term.Term { return (*term.Term)(t) }

// Name returns the name of the lease.
func (t *Term) Name() string { return t.engine().Name() }

// Session returns the id of the session that won the term.
func (t *Term) Session() string { return t.engine().Session() }

// Token returns the fencing token: greater than zero, constant within the term, and greater than
// that of every earlier term of the name. Pass it to the protected resource, which must refuse a
// smaller token after a larger one.
func (t *Term) Token() uint64 { return t.engine().Token() }

// Valid reports whether the term has neither ended nor passed its deadline. It reads the clock,
// so the first call after a long pause of the process is already right. Once it has returned
// false, it never returns true again.
func (t *Term) Valid() bool { return t.engine().Valid() }

// Remaining returns the time until the term's deadline, or zero if the term is not valid.
// Renewals extend it. In a handover it is the time that the task has left to finish.
func (t *Term) Remaining() time.Duration { return t.engine().Remaining() }

// EnsureValid returns nil if the term is valid for more than least. Otherwise it returns an
// [*EndedError] if the term is not valid, and an [*InsufficientTimeError] if it is. Call it
// before a step that takes time.
func (t *Term) EnsureValid(least time.Duration) error { return t.engine().EnsureValid(least) }

// Reason returns why the term has ended, or [ReasonNone]. When the deadline passes, the term is
// invalid at once, and has its reason as soon as the session notices.
func (t *Term) Reason() Reason { return t.engine().Reason() }

// Context returns a context that is cancelled when the term ends, with an [*EndedError] as its
// cause. Every call returns the same context. When the deadline passes, the context is cancelled
// as soon as the session notices; [Term.Valid] returns false at once.
//
// [Client.Close] may cancel the context of a lock earlier, with [ErrHandover] as its cause. The lock
// then stays valid until the functions of the client have returned.
func (t *Term) Context() context.Context { return term.WorkContext(t.engine()) }

// Done returns a channel that is closed when the term ends: the Done channel of [Term.Context].
func (t *Term) Done() <-chan struct{} { return t.Context().Done() }

// Reason says why a term has ended. The method Voluntary reports whether this client wanted the
// end, and String returns the name that logs and metrics use, like DEADLINE_PASSED.
type Reason = term.Reason

// The reasons for the end of a term.
const (
	// ReasonNone: the term has not ended.
	ReasonNone = term.None
	// ReasonStopped: the election was stopped, the lock released, or the client closed.
	ReasonStopped = term.Stopped
	// ReasonSteppedDown: the election stepped down and will contend again.
	ReasonSteppedDown = term.SteppedDown
	// ReasonDeadlinePassed: no renewal succeeded in time.
	ReasonDeadlinePassed = term.DeadlinePassed
	// ReasonSessionExpired: the store reported that the session has expired.
	ReasonSessionExpired = term.SessionExpired
	// ReasonTakenOver: the store no longer lists the lease as held by this client, for example
	// because an operator removed it. A permit also ends so if a plain lock gets its name.
	ReasonTakenOver = term.TakenOver
)
