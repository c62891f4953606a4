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

// NoteConfig configures a [Note].
type NoteConfig struct {
	Env
	// Name is the lease of the note. Unless it is that of Guard, it is locked until the note is closed.
	Name string
	// Guard is the term on whose behalf the note is written, or nil. No call begins after its end.
	Guard *term.Term
	// CheckGuard asks the store about Guard after Name was locked. An operator may have given the
	// lease of Guard to a successor, whose note must not be replaced.
	CheckGuard bool
	Known      backend.Note // from an earlier read; it can save a call
	// Retry repeats an update that has failed, after a back-off. Each failure still has a [Result].
	Retry bool
	// SoleWriter says that nothing else writes the note during Guard, and that each edit is a [Replace].
	// An update then need not wait to learn what became of the one before; see sole_writer.go.
	SoleWriter bool

	// These are only for [NewNote].
	ReplyTo    actor.Ref // receives the results
	OnlyIfFree bool      // closes the actor if a different client holds the lease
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

// Update applies Edit to a note, or reads the note if Edit is nil. It replaces an update that is
// under way.
type Update struct {
	ID   uint64 // comes back in the [Result]
	Edit Edit
	// Lifetime, if set, is how long the new text stays. It needs extended notes and a batcher.
	Lifetime time.Duration
	// Delete removes the note, which has the same needs. Edit must then give an empty text.
	Delete bool
}

// Result answers an [Update] with the Text that the store has confirmed. If Err is set, a write may
// have happened.
type Result struct {
	ID       uint64 // of the update
	Text     string
	Version  uint64 // of Text
	Written  bool   // this update has written
	Replaced string // the text before, if so
	Err      error
}

// A Signal is a timer of a [Note], or the answer of its lock.
type Signal struct {
	note  uint64 // a schedule has several notes, and new ones in each term
	event actor.Message
}

// The timers.
type (
	leaseTimeout struct{}
	retryCall    struct{}
	checkGuard   struct{}
)

// signaller is the [actor.Ref] that turns the answer of a lock into a [Signal].
type signaller struct {
	actor.Ref
	note uint64
}

func (s signaller) Tell(answer actor.Message) { s.Ref.Tell(Signal{s.note, answer}) }

// A Note reads and changes one note. It is a part of an actor, which passes it each [Signal],
// [actor.Exited] and answer of the store. [NewNote] gives it an actor of its own.
//
// Without SoleWriter, each write has the version after the last one that the store has shown, and a
// store keeps the first note of a version. A write is therefore a compare-and-swap: it replaces only
// the text that its edit has seen, however late it arrives. The first write assumes that the note is Known.
//
// Invariant: known is a note that the store has shown.
type Note struct {
	NoteConfig
	id       uint64
	onResult func(actor.Context, Result)

	lock  actor.Ref  // nil if there is none
	term  *term.Term // of Name; nil while the lock waits
	known backend.Note
	// unsure is set, with CheckGuard, from the locking of Name until the store confirms that Guard
	// is still held. Meanwhile, each call only asks about Guard, and the note is not written.
	unsure bool

	update *Update // nil if there is none
	calls  notecall.Client
	sent   backend.Note // with the last call
	newest uint64       // with SoleWriter, the greatest version that was shown or given to an update
	timer  actor.Timer  // runs while update waits for the lease
}

// Open returns a note for the actor of ctx. All notes of an actor share one newID, so that they can
// tell their answers apart. Only [Note.Receive] calls onResult.
func Open(ctx actor.Context, c NoteConfig, newID func() uint64, onResult func(actor.Context, Result)) *Note {
	n := &Note{NoteConfig: c, id: newID(), onResult: onResult, known: c.Known, newest: c.Known.Version}
	n.calls = notecall.Client{Store: c.Store, Timeout: c.Timeout, MinBackoff: c.MinBackoff, Paced: true, NewID: newID}
	if c.Guard != nil && c.Guard.Name() == c.Name {
		n.term = c.Guard
	}
	n.watchGuard(ctx)
	return n
}

// Text returns the last text that the store has shown.
func (n *Note) Text() string { return n.known.Text }

// Update begins an update.
func (n *Note) Update(ctx actor.Context, u Update) {
	n.replace(u)
	if n.hasGuardEnded() {
		// The failure comes as a message too. The caller is in the middle of a step, and would go on
		// with a term that its onResult has ended.
		ctx.Send(ctx.Self(), Signal{n.id, retryCall{}})
		return
	}
	n.callOrLock(ctx)
}

func (n *Note) replace(u Update) {
	n.Forget()
	n.update = &u
	if u.Edit != nil {
		n.newest++
	}
}

// Forget abandons the update that is under way. It has no result, but its write may still happen.
func (n *Note) Forget() {
	n.endAttempt()
	n.calls.Reset()
	n.update = nil
}

// Close forgets the update, and releases the lease if the note has locked it.
func (n *Note) Close(ctx actor.Context) {
	n.Forget()
	Release(ctx, n.lock)
}

// Receive handles a message of the actor, and ignores it unless it is for this note.
func (n *Note) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case *backend.NoteAnswer, *backend.WriteNotesAnswer:
		n.answered(ctx, n.calls.Take(msg))
	case Signal:
		if m.note == n.id {
			n.signalled(ctx, m.event)
		}
	case actor.Exited:
		if m.Ref == n.lock {
			n.lock, n.term = nil, nil
		}
	}
}

func (n *Note) signalled(ctx actor.Context, event actor.Message) {
	switch m := event.(type) {
	case retryCall:
		n.attempt(ctx)
	case lock.Acquired:
		n.term, n.unsure = m.Terms[0], n.CheckGuard
		n.attempt(ctx)
	case leaseTimeout:
		n.fail(ctx, Result{Err: fmt.Errorf("%w %q", errWaiting, n.Name)})
	case checkGuard:
		n.watchGuard(ctx)
	}
}

// watchGuard frees the lease for the next holder even if the work outlasts its term.
func (n *Note) watchGuard(ctx actor.Context) {
	switch {
	case n.Guard == nil, n.Guard == n.term:
	case n.Guard.Valid():
		ctx.After(n.Timeout, Signal{n.id, checkGuard{}})
	default:
		Release(ctx, n.lock)
	}
}

func (n *Note) hasGuardEnded() bool { return n.Guard != nil && !n.Guard.Valid() }

// attempt continues the update, if there is one.
func (n *Note) attempt(ctx actor.Context) {
	n.endAttempt()
	switch {
	case n.update == nil:
	case n.hasGuardEnded():
		n.finish(ctx, Result{Err: n.Guard.EnsureValid(0)})
	default:
		n.callOrLock(ctx)
	}
}

// callOrLock calls the store, or waits for the lease.
func (n *Note) callOrLock(ctx actor.Context) {
	if n.term != nil {
		n.callStore(ctx)
		return
	}
	n.timer = ctx.After(n.Timeout, Signal{n.id, leaseTimeout{}})
	if n.lock == nil {
		l := lock.New(lock.Config{Names: []string{n.Name}, Session: n.Session, Sink: n.Sink})
		if n.OnlyIfFree {
			l = ReportTaken(l, ctx.Self(), Close{})
		}
		n.lock = ctx.Spawn("lock "+n.Name, l)
		ctx.Send(n.lock, actor.NewRequest(lock.Acquire{}, signaller{ctx.Self(), n.id}))
	}
}

func (n *Note) callStore(ctx actor.Context) {
	t := n.term
	if n.unsure {
		t = n.Guard
	}
	text, write := n.edit()
	if !write {
		n.sent = backend.Note{}
		n.calls.Send(ctx, t, n.sent)
		return
	}
	n.sent = backend.Note{Version: n.known.Version + 1, Text: text}
	if n.SoleWriter {
		n.sent.Version = n.newest
	}
	switch {
	case n.update.Delete:
		n.calls.SendDeletion(ctx, t, n.sent)
	case n.update.Lifetime > 0:
		n.calls.SendExpiring(ctx, t, n.sent, n.update.Lifetime)
	default:
		n.calls.Send(ctx, t, n.sent)
	}
}

func (n *Note) edit() (text string, write bool) {
	if n.update.Edit == nil || n.unsure {
		return "", false
	}
	return n.update.Edit.Apply(n.known.Text)
}

func (n *Note) answered(ctx actor.Context, m *backend.NoteAnswer) {
	switch sent := n.sent; {
	case m == nil: // a late answer, or one for a different note
	case errors.Is(m.Err, backend.ErrNoNotes):
		n.finish(ctx, Result{Err: m.Err})
	case m.Err != nil:
		n.fail(ctx, Result{Err: m.Err})
	case !m.Held:
		n.fail(ctx, Result{Err: ErrNotHeld})
	case n.unsure:
		n.unsure = false
		n.attempt(ctx)
	case n.SoleWriter:
		n.checkOwn(ctx, m.Note)
	case m.Note.Version >= notecall.MaxVersion, m.Note.Version < sent.Version, len(m.Note.Text) > backend.MaxNote:
		n.fail(ctx, Result{Err: fmt.Errorf("simba: the note of %q has version %d and %d bytes: "+
			"want a version from %d to 2^53-2 and at most %d bytes",
			n.Name, m.Note.Version, len(m.Note.Text), sent.Version, backend.MaxNote)})
	default:
		n.accept(ctx, m.Note)
	}
}

// accept ends the update with the note that the store has shown. If another write has come first,
// it applies the edit to that text instead, and tries again.
func (n *Note) accept(ctx actor.Context, shown backend.Note) {
	r := Result{Text: shown.Text, Version: shown.Version}
	if n.sent.Version > 0 && shown == n.sent {
		r.Written, r.Replaced = true, n.known.Text
	}
	n.known = shown
	if _, write := n.edit(); write && !r.Written {
		n.attempt(ctx)
		return
	}
	n.finish(ctx, r)
}

func (n *Note) fail(ctx actor.Context, r Result) {
	if !n.Retry {
		n.finish(ctx, r)
		return
	}
	n.endAttempt()
	n.calls.RetryLater(ctx, Signal{n.id, retryCall{}})
	r.ID = n.update.ID
	n.onResult(ctx, r)
}

func (n *Note) finish(ctx actor.Context, r Result) {
	n.endAttempt()
	r.ID, n.update = n.update.ID, nil
	n.onResult(ctx, r)
}

func (n *Note) endAttempt() {
	if n.timer != nil {
		n.timer.Stop()
	}
	n.timer = nil
	n.calls.Cancel()
}
