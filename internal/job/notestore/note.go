package notestore

import (
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job/notecall"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/term"
)

// NoteConfig configures the actor of one note.
type NoteConfig struct {
	Env
	// Name is the lease of the note. Unless it is that of Guard, the actor locks it until [Close].
	Name string
	// Guard is the term on whose behalf the actor works, or nil. No call begins after its end.
	Guard *term.Term
	// CheckGuard asks the store about Guard after Name was locked. An operator may have given the
	// lease of Guard to a successor, whose note must not be replaced.
	CheckGuard bool
	Known      backend.Note // from an earlier read; it can save a call
	// Retry repeats an update that has failed, after a back-off. Each failure still has a [Result].
	Retry   bool
	ReplyTo actor.Ref // receives the results
	// OnlyIfFree closes the actor if a different client holds the lease.
	OnlyIfFree bool
}

// Edit changes the text of a note.
type Edit interface {
	// Apply returns the new text, or false to keep the old one. It may be called more than once.
	Apply(old string) (text string, write bool)
}

// Replace is an [Edit] that ignores the old text.
type Replace string

// Apply implements [Edit].
func (r Replace) Apply(string) (string, bool) { return string(r), true }

// The messages of a note's actor.
type (
	// Update applies Edit to the note, or reads the note if Edit is nil. It replaces an update that
	// is under way. The answer is a [Result] with the same ID.
	Update struct {
		ID   uint64
		Edit Edit
		// Lifetime, if set, is how long the new text stays. It needs extended notes and a batcher.
		Lifetime time.Duration
	}
	// Result has the Text that the store has confirmed. If Err is set, a write may have happened.
	Result struct {
		ID       uint64 // of the request
		Text     string
		Version  uint64 // of Text
		Written  bool   // this update has written
		Replaced string // the text before, if so
		Err      error
	}

	leaseTimeout struct{}
	retryCall    struct{}
	checkGuard   struct{}
)

// NewNote returns an actor that reads and changes one note.
//
// Each write has the version after the last one that the store has shown, and a store keeps the
// first note of a version. A write is therefore a compare-and-swap: it replaces only the text that
// its edit has seen, however late it arrives. The first write assumes that the note is Known.
func NewNote(c NoteConfig) actor.Behavior {
	n := &note{NoteConfig: c, known: c.Known}
	n.calls = notecall.Client{Store: c.Store, Timeout: c.Timeout, MinBackoff: c.MinBackoff, Paced: c.Paced}
	if c.Guard != nil && c.Guard.Name() == c.Name {
		n.term = c.Guard
	}
	return n
}

// note is the actor from [NewNote].
//
// Invariant: known is a note that the store has shown, and each write has the version after it.
type note struct {
	NoteConfig
	lock    actor.Ref  // nil if the actor has none
	term    *term.Term // of Name; nil while the lock waits
	known   backend.Note
	closing bool
	// unsure is set, with CheckGuard, from the locking of Name until the store confirms that Guard
	// is still held. Meanwhile, each call only asks about Guard, and the note is not written.
	unsure bool

	update *Update // nil if there is none
	calls  notecall.Client
	sent   backend.Note // with the last call
	timer  actor.Timer  // runs while update waits for the lease
}

// Receive handles one message.
func (n *note) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case Update:
		n.update = &m
		n.calls.Reset()
		n.attempt(ctx)
	case retryCall:
		n.attempt(ctx)
	case lock.Acquired:
		n.term, n.unsure = m.Terms[0], n.CheckGuard
		if n.update != nil {
			n.attempt(ctx)
		}
	case *backend.NoteAnswer, *backend.WriteNotesAnswer, notecall.Timeout:
		n.answered(ctx, n.calls.Take(msg))
	case leaseTimeout:
		n.fail(ctx, fmt.Errorf("%w %q", errWaiting, n.Name))
	case actor.Started, checkGuard:
		n.watchGuard(ctx)
	case actor.Exited:
		n.lock, n.term = nil, nil
	case Close:
		n.endAttempt()
		n.update, n.closing = nil, true
		Release(ctx, n.lock)
	}
	if n.closing && n.lock == nil {
		ctx.Stop()
	}
}

// watchGuard frees the lease for the next holder even if the work outlasts its term.
func (n *note) watchGuard(ctx actor.Context) {
	switch {
	case n.Guard == nil, n.Guard == n.term:
	case n.Guard.Valid():
		ctx.After(n.Timeout, checkGuard{})
	default:
		Release(ctx, n.lock)
	}
}

// attempt calls the store, or waits for the lease.
func (n *note) attempt(ctx actor.Context) {
	n.endAttempt()
	if n.Guard != nil && !n.Guard.Valid() {
		n.finish(ctx, Result{Err: n.Guard.EnsureValid(0)})
		return
	}
	if n.term != nil {
		n.callStore(ctx)
		return
	}
	n.timer = ctx.After(n.Timeout, leaseTimeout{})
	if n.lock == nil {
		l := lock.New(lock.Config{Names: []string{n.Name}, Session: n.Session, Sink: n.Sink})
		if n.OnlyIfFree {
			l = ReportTaken(l, ctx.Self(), Close{})
		}
		n.lock = StartLock(ctx, n.Name, l)
	}
}

func (n *note) callStore(ctx actor.Context) {
	t := n.term
	if n.unsure {
		t = n.Guard
	}
	n.sent = backend.Note{}
	if text, write := n.edit(); write {
		n.sent = backend.Note{Version: n.known.Version + 1, Text: text}
	}
	if n.update.Lifetime > 0 && n.sent.Version > 0 {
		n.calls.SendExpiring(ctx, t, n.sent, n.update.Lifetime)
	} else {
		n.calls.Send(ctx, t, n.sent)
	}
}

func (n *note) edit() (text string, write bool) {
	if n.update.Edit == nil || n.unsure {
		return "", false
	}
	return n.update.Edit.Apply(n.known.Text)
}

func (n *note) answered(ctx actor.Context, m *backend.NoteAnswer) {
	switch sent := n.sent; {
	case m == nil: // a late answer
	case errors.Is(m.Err, backend.ErrNoNotes):
		n.finish(ctx, Result{Err: m.Err})
	case m.Err != nil:
		n.fail(ctx, m.Err)
	case !m.Held:
		n.fail(ctx, ErrNotHeld)
	case n.unsure:
		n.unsure = false
		n.attempt(ctx)
	case m.Note.Version >= notecall.MaxVersion, m.Note.Version < sent.Version, len(m.Note.Text) > backend.MaxNote:
		n.fail(ctx, fmt.Errorf("simba: the note of %q has version %d and %d bytes: "+
			"want a version from %d to 2^53-2 and at most %d bytes",
			n.Name, m.Note.Version, len(m.Note.Text), sent.Version, backend.MaxNote))
	default:
		r := Result{Text: m.Note.Text, Version: m.Note.Version}
		written := sent.Version > 0 && m.Note == sent
		if written {
			r.Written, r.Replaced = true, n.known.Text
		}
		n.known = m.Note
		if _, write := n.edit(); write && !written {
			n.attempt(ctx)
			return
		}
		n.finish(ctx, r)
	}
}

func (n *note) fail(ctx actor.Context, err error) {
	if !n.Retry {
		n.finish(ctx, Result{Err: err})
		return
	}
	n.endAttempt()
	ctx.Send(n.ReplyTo, Result{ID: n.update.ID, Err: err})
	n.calls.RetryLater(ctx, retryCall{})
}

func (n *note) finish(ctx actor.Context, r Result) {
	n.endAttempt()
	r.ID, n.update = n.update.ID, nil
	ctx.Send(n.ReplyTo, r)
}

func (n *note) endAttempt() {
	if n.timer != nil {
		n.timer.Stop()
	}
	n.timer = nil
	n.calls.Cancel()
}
