// Package lock is part of Simba's engine; programs use simba.Client.WithLock or Lock instead.
// Its API promises nothing: it serves package simba and the simulator, and may change in any
// release.
//
// The store grants the lease; see Acquire in the lease.go of each folder in backend. The session
// turns that grant into a term.
//
// This package is the actor behind a lock: it acquires one term of a name, or one term of each of
// several names together, and never contends again after that. The root package starts one actor for
// each lock that a user takes; read the messages below and the table in table.go first.
package lock

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// Requests to a lock, each sent as an [actor.Request].
type (
	// Acquire asks for the terms. The answer is [Acquired], sent when the lock is won, or an error.
	// With Once, the lock makes one attempt only, and none if another election or lock of this client
	// uses one of the names. The error is then a [*session.InUseError]. It is a [*HeldError] if one of the
	// names has another holder, and otherwise says why the attempt failed.
	Acquire struct{ Once bool }
	// Release ends the terms and releases their leases, or withdraws if the lock is not won yet.
	// The answer is [session.Done], sent when the store has confirmed or the session has ended; the
	// lock is OVER then. Several callers may ask for it.
	//
	// Note, unless it is nil, is written to its lease with the release. If the store confirms that,
	// the answer is [Noted].
	Release struct{ Note *backend.NoteWrite }
	// Abandon does the same as Release, but is answered at once, with the reason why the lock was
	// not won yet: an error, or [session.Done] if there is none.
	Abandon struct{}
)

// Acquired is the answer to [Acquire]. Terms has one term for each name, in the order of the names.
type Acquired struct {
	Terms []*term.Term
	Notes []backend.NoteEntry // for Config.Notes; nil if they have not come with the win
}

// Noted is the answer to a [Release] whose note the store has confirmed.
type Noted struct{}

// ErrNotAcquired is matched by every error that says that a lock was not acquired.
var ErrNotAcquired = errors.New("simba: the lock was not acquired")

// HeldError reports that a name has another Holder.
type HeldError struct{ Holder backend.Holder }

// Error names the lease and its holder, and says when the lease expires if the holder does not
// renew it, rounded to a tenth of a second.
func (e *HeldError) Error() string {
	return fmt.Sprintf("simba: lease %q is held by %.256q and expires in %v unless renewed",
		e.Holder.Name, e.Holder.Label, e.Holder.Remaining.Round(100*time.Millisecond))
}

// Is makes the error match [ErrNotAcquired].
func (e *HeldError) Is(target error) bool { return target == ErrNotAcquired }

// AbortedError reports that a lock of Names has ended because of a bug in this library, before it
// had done what the caller asked for. It matches [ErrNotAcquired].
type AbortedError struct{ Names []string }

// Error names the lock.
func (e *AbortedError) Error() string {
	return fmt.Sprintf("simba: the lock of %q was aborted by a bug of the engine", e.Names)
}

// Is makes the error match [ErrNotAcquired].
func (e *AbortedError) Is(target error) bool { return target == ErrNotAcquired }

// Config configures a lock. All fields except Notes, Quiet and Delayed are required.
type Config struct {
	Names   []string     // 1 to [backend.MaxBatch] valid and distinct names
	Session actor.Ref    // of this client
	Sink    observe.Sink // receives the lock's events
	Notes   []string     // names whose notes to read with the win
	// Quiet reports that Sink would now discard the events of a win and of a release. The lock then
	// saves their cost.
	Quiet func() bool
	// Plain is that of [session.Contend].
	Plain bool
	// Delayed is told why an attempt has not won, if the lock goes on to wait. It must not block.
	Delayed func(why error)
}

// New returns the behaviour of a lock. Its actor stops by itself when the lock is OVER.
func New(c Config) actor.Behavior {
	l := &lock{Config: c, machine: actor.NewMachine(Table)}
	l.terms, l.releasing, l.releasers = l.firstTerm[:0], l.firstReleasing[:0], l.firstReleaser[:0]
	return l
}

type lock struct {
	Config
	machine    actor.Machine[State, Event]
	once       bool               // from Acquire
	joined     bool               // session.Join was sent, and session.Leave was not
	noted      bool               // the store has confirmed note
	acquirer   actor.Ref          // the caller of Acquire, nil once it is answered
	terms      []*term.Term       // won and not ended
	releasing  []*term.Term       // ended; the session has not confirmed their release yet
	releasers  []actor.Ref        // callers of Release
	lastNotWon session.NotWon     // the last attempt that failed
	note       *backend.NoteWrite // from Release

	// Room for the first element of each slice. Most locks need no more.
	firstTerm      [1]*term.Term
	firstReleasing [1]*term.Term
	firstReleaser  [1]actor.Ref
}

// candidacy is the number that the lock gives to its candidacy. It has only one (R34).
const candidacy = 1

// Receive handles one message. It does the work of [actor.AbortOnPanic], to save an allocation.
func (l *lock) Receive(ctx actor.Context, msg actor.Message) {
	returned := false
	defer func() {
		if !returned {
			l.Abort(ctx)
		}
	}()
	l.handle(ctx, msg)
	l.stopWhenOver(ctx)
	returned = true
}

func (l *lock) handle(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case *actor.Request:
		l.request(ctx, m)
	case session.Done: // the answer to session.Join
		if l.machine.State() == waiting {
			ctx.Send(l.Session, session.Contend{Name: l.Names[0], Candidacy: candidacy, Once: l.once, Report: true, Plain: l.Plain})
		}
	case *session.InUseError, *session.ClosedError:
		l.end(ctx, m)
	case actor.Unanswered: // the session's actor has ended
		l.end(ctx, &session.ClosedError{})
	case session.Won:
		l.won(ctx, m)
	case session.NotWon:
		l.notWon(ctx, m)
	case session.TermLost:
		l.termLost(ctx, m)
	case session.Noted:
		l.noted = true
	case session.Released:
		l.released(m)
	case actor.Stopping:
		if l.machine.State() != over {
			l.Abort(ctx)
		}
	}
}

func (l *lock) request(ctx actor.Context, r *actor.Request) {
	switch m := r.Message.(type) {
	case Acquire:
		l.once, l.acquirer, l.joined = m.Once, r.ReplyTo(), true
		join := session.Join{Names: l.Names, Owner: ctx.Self(), Wait: !m.Once, Notes: l.Notes}
		ctx.Send(l.Session, actor.NewRequest(join, ctx.Self()))
	case Release:
		l.releasers = append(l.releasers, r.ReplyTo())
		l.note = m.Note
		l.end(ctx, &session.ClosedError{})
	case Abandon:
		l.end(ctx, &session.ClosedError{})
		ctx.Send(r.ReplyTo(), l.whyNotWon())
	}
}

// whyNotWon returns the error of the last attempt that failed, or [session.Done] if none has
// failed.
func (l *lock) whyNotWon() actor.Message {
	if l.lastNotWon.Err != nil {
		return l.lastNotWon.Err
	}
	if h, ok := firstHeld(l.lastNotWon.Holders); ok {
		return &HeldError{Holder: h}
	}
	return session.Done{}
}

// firstHeld returns the holder of the first name that is held. With several names, some of them may
// be free.
func firstHeld(holders []backend.Holder) (backend.Holder, bool) {
	for _, h := range holders {
		if h.Held {
			return h, true
		}
	}
	return backend.Holder{}, false
}

// won gives the terms to the caller of Acquire. If the lock has given up before the win arrives,
// its actor has stopped, and the session releases the leases when it handles [session.Leave].
func (l *lock) won(ctx actor.Context, m session.Won) {
	l.machine.Apply(ctx, win)
	l.terms = append(l.terms, m.Terms...)
	if !l.isQuiet() {
		for _, t := range m.Terms {
			l.Sink(observe.Elected{Name: t.Name(), Token: t.Token()})
		}
	}
	l.answerAcquire(ctx, Acquired{Terms: m.Terms, Notes: m.Notes})
}

func (l *lock) isQuiet() bool { return l.Quiet != nil && l.Quiet() }

func (l *lock) answerAcquire(ctx actor.Context, answer actor.Message) {
	if l.acquirer != nil {
		ctx.Send(l.acquirer, answer)
		l.acquirer = nil
	}
}

// notWon handles an attempt that did not win. The session goes on to make attempts, unless the
// caller wants only one. An attempt that reports neither a holder nor an error does not count: it
// overlapped with a release by this client.
func (l *lock) notWon(ctx actor.Context, m session.NotWon) {
	if l.machine.State() != waiting {
		return
	}
	_, held := firstHeld(m.Holders)
	if m.Err == nil && !held {
		return
	}
	l.lastNotWon = m
	_, closed := m.Err.(*session.ClosedError)
	if l.once || closed {
		l.end(ctx, l.whyNotWon())
	} else if l.Delayed != nil {
		l.Delayed(l.whyNotWon().(error))
	}
}

// termLost handles a term that the session has ended. The other terms of the lock go on.
func (l *lock) termLost(ctx actor.Context, m session.TermLost) {
	i := slices.Index(l.terms, m.Term)
	if i < 0 {
		return // the lock has ended this term itself, in releaseTerm
	}
	l.terms = slices.Delete(l.terms, i, i+1)
	l.Sink(observe.Revoked{Name: m.Term.Name(), Token: m.Term.Token(), Reason: m.Reason})
	if len(l.terms) == 0 {
		l.machine.Apply(ctx, lastTermLost)
		l.leave(ctx)
	}
}

// end gives up the names or releases the terms, whatever the lock has. If the caller of Acquire
// still waits, it gets answer.
func (l *lock) end(ctx actor.Context, answer actor.Message) {
	switch l.machine.State() {
	case waiting:
		l.machine.Apply(ctx, giveUp)
		// Leave first, so that the caller can join the names again as soon as it has the answer.
		l.leave(ctx)
		l.answerAcquire(ctx, answer)
	case held:
		l.machine.Apply(ctx, releaseAsked)
		for _, t := range l.terms {
			l.releaseTerm(ctx, t)
		}
		l.terms = nil
		l.leave(ctx)
	}
}

// leave frees the names for other elections and locks of this client. They can join at once,
// because the session makes no attempt for a name while a release of it is pending.
func (l *lock) leave(ctx actor.Context) {
	if l.joined {
		l.joined = false
		ctx.Send(l.Session, session.Leave{Name: l.Names[0], Owner: ctx.Self()})
	}
}

// releaseTerm ends a term, and then releases its lease (R23). If the session has already ended the
// term, the event has the session's reason (R22).
func (l *lock) releaseTerm(ctx actor.Context, t *term.Term) {
	term.End(t, term.Stopped)
	if t.Reason() != term.Stopped || !l.isQuiet() {
		l.Sink(observe.Revoked{Name: t.Name(), Token: t.Token(), Reason: t.Reason()})
	}
	l.releasing = append(l.releasing, t)
	if l.note != nil && l.note.Lease == (backend.Lease{Name: t.Name(), Token: t.Token()}) {
		ctx.Send(l.Session, session.AttachNote{Term: t, Note: l.note})
	}
	ctx.Send(l.Session, session.Release{Term: t})
}

func (l *lock) released(m session.Released) {
	if len(l.releasing) > 0 && l.releasing[0] == m.Term { // the usual order, which needs no search
		l.releasing = l.releasing[1:]
		return
	}
	l.releasing = slices.DeleteFunc(l.releasing, func(t *term.Term) bool { return t == m.Term })
}

// stopWhenOver answers the callers of Release and stops the actor when the lock is OVER. Later
// requests are answered with [actor.Unanswered] by the runtime.
func (l *lock) stopWhenOver(ctx actor.Context) {
	if l.machine.State() == releasing && len(l.releasing) == 0 {
		l.machine.Apply(ctx, allReleased)
	}
	if l.machine.State() != over {
		return
	}
	var answer actor.Message = session.Done{}
	if l.noted {
		answer = Noted{}
	}
	for _, ref := range l.releasers {
		ctx.Send(ref, answer)
	}
	l.releasers = nil
	ctx.Stop()
}

// Abort ends the terms and answers all callers after a panic, or when the actor is stopped before
// the lock is OVER.
func (l *lock) Abort(ctx actor.Context) {
	for _, t := range l.terms {
		if term.End(t, term.Stopped) {
			l.Sink(observe.Revoked{Name: t.Name(), Token: t.Token(), Reason: term.Stopped})
		}
	}
	l.answerAcquire(ctx, &AbortedError{Names: l.Names})
	for _, ref := range l.releasers {
		ctx.Send(ref, &AbortedError{Names: l.Names})
	}
	l.releasers = nil
	l.leave(ctx)
}
