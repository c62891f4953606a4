package simba

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/client/eventlog"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// Errors to match with errors.Is.
var (
	// ErrClosed: the client was closed.
	ErrClosed = errors.New("simba: the client is closed")
	// ErrNotAcquired: the lock was not acquired. The error itself is a [*HeldError] or a
	// [*NotAcquiredError], which says why.
	ErrNotAcquired = lock.ErrNotAcquired
	// ErrHandover is the cause of the context of OnElected or a task when the term is about to be
	// handed over. The term is still valid. The error of [CheckHandover] can match it too.
	ErrHandover = task.ErrHandover
	// ErrInline: a call that would have to wait was made from a callback that the executor runs on the
	// engine's loop; see [InlineExecutor].
	ErrInline = task.ErrInline
	// ErrPaused: a run has not started, because an operator has paused its job.
	ErrPaused = job.ErrPaused
)

// Errors to match with errors.As. Match a pointer to each, like *EndedError.
type (
	// WithheldError means that the store grants no lease to any client, for example after it was
	// restarted. The field For says for how long.
	WithheldError = backend.WithheldError
	// EndedError means that a term is not valid any more. Its fields are the Name of the lease, the
	// Token of the term, and the Reason, which is [ReasonNone] if the deadline has only just passed.
	EndedError = term.EndedError
	// InsufficientTimeError means that a term is valid, but not for long enough. Its fields are the Name
	// of the lease, the Token of the term, the time Remaining, and Least, the argument of
	// [Term.EnsureValid]: Remaining had to be greater.
	InsufficientTimeError = term.InsufficientTimeError
	// NameError means that Name is not valid for a lease, is reserved, or clashes with a group or a
	// different kind of lock of the client. The field Why says what is wrong with it.
	NameError = backend.NameError
	// ParamsError says which options of a client are invalid. The field Broken has one error for each
	// rule that they break.
	ParamsError = session.ParamsError
	// StoppedError means that the election of Name has stopped.
	StoppedError = election.StoppedError
	// CooldownError means that the argument of [Election.StepDown] is negative.
	CooldownError = election.CooldownError
	// PanicError is a panic of the user's code. Its fields are the Name of the election, What panicked
	// (OnElected, OnRevoked, task or executor), the Value of the panic, and the Stack.
	PanicError = task.PanicError
)

// HeldError means that another client holds a name, or that another lock or election of this client uses
// it. It matches [ErrNotAcquired].
type HeldError struct {
	Holder Holder // Holder.Remaining says for how long, if the holder does not renew its session
	// ThisClient says that the name is in use by this client. Holder then has only the Name.
	ThisClient bool
	// Permits is the limit of a semaphore if all of its permits are taken, and otherwise 0. Holder then
	// has one of them. If the local permits of [Semaphore.OrLocal] are taken, it is their number.
	Permits int
}

// Error names the lease, its holder and the time that is left, or says why a semaphore has no permit.
func (e *HeldError) Error() string {
	if e.ThisClient {
		return fmt.Sprintf("simba: lease %q is in use by another lock or election of this client", e.Holder.Name)
	}
	if e.Permits > 0 {
		return (&slots.FullError{Limit: e.Permits, Holder: backend.Holder(e.Holder)}).Error()
	}
	switch l, ok := slots.ParseName(e.Holder.Name); {
	case !ok || l.Slot >= 0:
	case l.Kind == slots.Permit:
		return fmt.Sprintf("simba: the free permits of %q are left to %.256q, which has asked earlier", l.Name, e.Holder.Label)
	default:
		return fmt.Sprintf("simba: the next turn at the lock %q is held by %.256q, which has asked earlier", l.Name, e.Holder.Label)
	}
	return (&lock.HeldError{Holder: backend.Holder(e.Holder)}).Error()
}

// isLocal reports whether the client has used up its share of a semaphore while the store fails.
func (e *HeldError) isLocal() bool { return e.Permits > 0 && !e.Holder.Held }

// Is makes the error match [ErrNotAcquired].
func (e *HeldError) Is(target error) bool { return target == ErrNotAcquired }

// NotAcquiredError says why the lock of Names was not acquired: a context was done, or the store
// returned an error and it is unknown whether it has granted the lease. If it has, the client releases
// the lease. The error matches [ErrNotAcquired], Cause and Last.
type NotAcquiredError struct {
	Names []string
	Cause error // of the context or of the last attempt, or [ErrBusy] or [ErrUnavailable]
	Last  error // of the last attempt before the context was done, for example a [*HeldError]; may be nil
}

// Error names the lock, followed by Cause, and by Last in parentheses.
func (e *NotAcquiredError) Error() string {
	return fmt.Sprintf("simba: lock %s was not acquired: %s", quoteAll(e.Names), describe(e.Cause, e.Last))
}

// Unwrap returns the errors that this one matches.
func (e *NotAcquiredError) Unwrap() []error { return nonNil(ErrNotAcquired, e.Cause, e.Last) }

// OpenError means that the client could not open a session before its context was done. It matches
// Cause and Last.
type OpenError struct {
	Cause error // of the context
	Last  error // of the last attempt; nil if none was answered
}

// Error returns Cause, followed by Last in parentheses.
func (e *OpenError) Error() string {
	return fmt.Sprintf("simba: cannot open a session: %s", describe(e.Cause, e.Last))
}

// Unwrap returns the errors that this one matches.
func (e *OpenError) Unwrap() []error { return nonNil(e.Cause, e.Last) }

// errorOf returns the error in an actor's answer, as the type that users see. It returns nil if the answer
// is not an error. If the actor has ended or the session is closed, the error is [ErrClosed].
func errorOf(answer actor.Message) error {
	switch err := answer.(type) {
	case actor.Unanswered, *session.ClosedError:
		return ErrClosed
	case *session.InUseError:
		return &HeldError{Holder: Holder{Name: err.Name}, ThisClient: true}
	case *lock.HeldError:
		return &HeldError{Holder: Holder(err.Holder)}
	case *slots.FullError:
		return &HeldError{Holder: Holder(err.Holder), Permits: err.Limit}
	case error:
		return err
	}
	return nil
}

// contextError returns the cause of a context that is done, as an error that also matches ctx.Err().
func contextError(ctx context.Context) error {
	cause, err := context.Cause(ctx), ctx.Err()
	if errors.Is(cause, err) {
		return cause
	}
	return &causeError{cause: cause, err: err}
}

// causeError has the text of cause, and matches both errors.
type causeError struct{ cause, err error }

func (e *causeError) Error() string   { return e.cause.Error() }
func (e *causeError) Unwrap() []error { return []error{e.cause, e.err} }

// describe returns the text of cause, followed by that of last in parentheses if there is one.
func describe(cause, last error) string {
	s := withoutPrefix(cause)
	if last != nil {
		s += " (" + withoutPrefix(last) + ")"
	}
	return s
}

// withoutPrefix returns the text of err for use within another error of this package.
func withoutPrefix(err error) string { return strings.TrimPrefix(err.Error(), "simba: ") }

func nonNil(errs ...error) []error {
	return slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}

// joinErrors is errors.Join, but returns a single error unchanged.
func joinErrors(errs ...error) error {
	if errs = nonNil(errs...); len(errs) == 1 {
		return errs[0]
	}
	return errors.Join(errs...)
}

func quoteAll(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = fmt.Sprintf("%q", name)
	}
	return strings.Join(quoted, ", ")
}

// isFailure reports whether err is more than a task's answer to the end of its context, or to
// [CheckHandover].
func isFailure(ctx context.Context, err error) bool {
	failed := err != nil
	if failed {
		eventlog.RecoverPanic(func() { // the methods of the user's errors may panic
			obeys := ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx)))
			failed = !obeys && !errors.Is(err, task.ErrStoppedEarly)
		})
	}
	return failed
}
