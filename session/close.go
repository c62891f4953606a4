package session

import (
	"errors"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// closing is the state of the call that closes the session at the store. The client is already
// CLOSED then. The call frees the leases at once; without it, they become free when the session
// expires.
type closing struct {
	session  string        // the session to close; empty if there is none, or once that is done
	deadline actor.Instant // of that session
	call     pendingCall
	tries    int         // calls that have failed
	callers  []actor.Ref // of Close
}

type (
	closeRetry   struct{}
	closeTimeout struct{ id uint64 }
)

// cancelOpen closes the client while it has no session.
func (l *lifecycle) cancelOpen(ctx actor.Context) {
	l.opening.forget()
	l.machine.Apply(ctx, closeAsked)
	l.publish()
}

// closeAtStore closes a session at the store that has ended in this process. deadline is the one
// that the session had.
func (l *lifecycle) closeAtStore(ctx actor.Context, session string, deadline actor.Instant) {
	l.closing.session, l.closing.deadline = session, deadline
	l.sendClose(ctx)
}

func (l *lifecycle) sendClose(ctx actor.Context) {
	c := l.newCall(ctx, l.interval)
	l.closing.call = pendingCall{id: c.ID, sentAt: ctx.Now(), timeout: ctx.After(c.Timeout, closeTimeout{c.ID})}
	ctx.Send(l.Store, &backend.CloseRequest{Call: c, Session: l.closing.session})
}

func (l *lifecycle) closeTimedOut(ctx actor.Context, id uint64) {
	l.closeAnswered(ctx, &backend.CloseAnswer{ID: id, Err: errNoAnswer})
}

func (l *lifecycle) closeAnswered(ctx actor.Context, m *backend.CloseAnswer) {
	if m.ID != l.closing.call.id {
		return
	}
	l.closing.call.forget()
	if m.Err != nil && !errors.Is(m.Err, backend.ErrExpired) {
		delay := l.Params.backoff(ctx, l.closing.tries)
		l.closing.tries++
		// After the deadline, the session is about to expire anyway.
		if ctx.Now().Add(delay) < l.closing.deadline {
			ctx.After(delay, closeRetry{})
			return
		}
	}
	l.closing.session = ""
	l.answerClosers(ctx, Done{})
}

// awaitClosed answers a [Close] when the session at the store is closed, or about to expire.
func (l *lifecycle) awaitClosed(ctx actor.Context, replyTo actor.Ref) {
	l.closing.callers = append(l.closing.callers, replyTo)
	if l.closing.session == "" {
		l.answerClosers(ctx, Done{})
	}
}

// answerClosers sends the answer to all callers of Close.
func (l *lifecycle) answerClosers(ctx actor.Context, answer actor.Message) {
	for _, ref := range l.closing.callers {
		ctx.Send(ref, answer)
	}
	l.closing.callers = nil
}
