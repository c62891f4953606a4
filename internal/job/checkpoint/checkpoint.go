// Package checkpoint has the actor that loads and saves the checkpoint of a term (ADR 51).
package checkpoint

import (
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notecall"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// Requests to a checkpoint's actor, each sent as an [actor.Request]. It handles them in order, and
// answers with a [job.Checkpoint] or an error.
type (
	// Load reads the checkpoint.
	Load struct{}
	// CheckedLoad is like Load, but warns Sink if it finds only a note that [job.HasUnknownFormat].
	CheckedLoad struct{ Sink observe.Sink }
	// Save replaces the checkpoint with Value, which has at most [job.MaxCheckpoint] bytes.
	Save struct{ Value job.Checkpoint }
	// Limited is one of the requests above, whose caller has a context that can end.
	Limited struct {
		Request actor.Message
		Limit   time.Duration // until its deadline; zero if it has none
		Err     func() error  // its method of that name
	}
)

// Apply implements [notestore.Edit].
func (s Save) Apply(old string) (string, bool) {
	return job.CheckpointText(s.Value), !job.HasOtherUse(old)
}

// New returns the actor for the checkpoint of a term. Send it [notestore.Close] when the term has
// ended. The checkpoint is the note of the term's lease. If that note has a different use, as with
// a durable schedule, it is the note of [job.CheckpointName]. A load also looks there if the note of
// the lease is empty, because the tick that was in the way may have expired.
//
// A saved value stays for lifetime, which needs extended notes. Zero means no limit.
func New(env notestore.Env, t *term.Term, lifetime time.Duration) actor.Behavior {
	return &checkpoint{env: env, term: t, lifetime: lifetime}
}

// checkpoint is the actor from [New].
//
// Invariant: only the first request of queue is under way, so saves take effect in their order.
type checkpoint struct {
	env      notestore.Env
	term     *term.Term
	lifetime time.Duration
	name     string // of the lease that has the note
	note     actor.Ref
	queue    []checkpointRequest // the first one is under way
	closing  bool
	unknown  bool // the note of the term's lease has an unknown format
	noOrphan bool // the note of CheckpointName is known to be empty; see readOrphan

	began    actor.Instant // when the first request got its turn
	answered uint64        // the number of requests before it, which is the ID of its updates
	outage   outage
}

type checkpointRequest struct {
	message  actor.Message
	replyTo  actor.Ref
	patience time.Duration // with an unreachable store, from the beginning of the outage
	ctxErr   func() error  // see [Limited]; it may be nil
}

// Receive handles one message.
func (c *checkpoint) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		_, c.noOrphan = job.Stem(c.term.Name()) // a reserved name, such as that of a key, has no ticks
		c.open(ctx, c.term.Name())
	case *actor.Request:
		c.queue = append(c.queue, c.accept(ctx, m))
		if len(c.queue) == 1 {
			c.begin(ctx)
		}
	case notestore.Result:
		if m.ID == c.answered { // otherwise its request has timed out
			c.noteAnswered(ctx, m)
		}
	case *backend.ReadNotesAnswer:
		if m.ID == c.answered {
			c.orphanRead(ctx, m)
		}
	case outageRetry:
		c.update(ctx)
	case outageTimeout:
		c.answer(ctx, notestore.Result{Err: c.outage.err})
	case notestore.Close:
		c.closing = true
	case actor.Stopping:
		for _, r := range c.queue {
			ctx.Send(r.replyTo, c.explain(r, notecall.ErrNoAnswer))
		}
		ctx.Send(c.note, notestore.Close{})
		return
	}
	if c.closing && len(c.queue) == 0 {
		ctx.Stop()
	}
}

func (c *checkpoint) open(ctx actor.Context, name string) {
	c.name = name
	config := notestore.NoteConfig{Env: c.env, Name: name, Guard: c.term, CheckGuard: true, ReplyTo: ctx.Self()}
	c.note = ctx.Spawn("note "+name, notestore.NewNote(config))
}

func (c *checkpoint) begin(ctx actor.Context) {
	c.began = ctx.Now()
	c.update(ctx)
}

func (c *checkpoint) update(ctx actor.Context) {
	edit, _ := c.queue[0].message.(notestore.Edit) // nil for a load
	ctx.Send(c.note, notestore.Update{ID: c.answered, Edit: edit, Lifetime: c.lifetime})
}

func (c *checkpoint) noteAnswered(ctx actor.Context, m notestore.Result) {
	switch {
	case job.HasOtherUse(m.Text) && c.name == c.term.Name():
		c.unknown = job.HasUnknownFormat(m.Text)
		ctx.Send(c.note, notestore.Close{})
		c.open(ctx, job.CheckpointName(c.name))
		c.update(ctx)
		return
	case m.Err == nil && m.Text == "" && c.name == c.term.Name() && !c.noOrphan:
		c.readOrphan(ctx)
		return
	case m.Err == nil:
		c.outage.overBy = 0
	case c.outage.includes(m.Err):
		if c.awaitStore(ctx, m.Err) {
			return
		}
	case c.outage.err != nil && isEndOfTerm(m.Err):
		m.Err = c.outage.err // that attempt may have written, so the outcome stays unknown
	}
	c.answer(ctx, m)
}

// readOrphan looks for a checkpoint that was saved beside a tick which is gone. It needs no lease:
// without that tick, each save goes to the note of the term's lease.
func (c *checkpoint) readOrphan(ctx actor.Context) {
	ctx.Send(c.env.Store, &backend.ReadNotesRequest{
		Call:  backend.Call{ID: c.answered, ReplyTo: ctx.Self(), Timeout: c.env.Timeout},
		Names: []string{job.CheckpointName(c.name)},
	})
}

func (c *checkpoint) orphanRead(ctx actor.Context, m *backend.ReadNotesAnswer) {
	var r notestore.Result
	switch {
	case errors.Is(m.Err, backend.ErrNoExtendedNotes): // no tick expires on such a store
		c.noOrphan = true
	case m.Err != nil:
		r.Err = m.Err
	case len(m.Entries) == 1 && job.IsCheckpoint(m.Entries[0].Note.Text):
		r.Text = m.Entries[0].Note.Text
	default:
		c.noOrphan = true
	}
	c.noteAnswered(ctx, r)
}

func isEndOfTerm(err error) bool {
	_, ended := err.(*term.EndedError)
	return ended || errors.Is(err, backend.ErrExpired) || errors.Is(err, notestore.ErrNotHeld)
}

// answer ends the first request with a result, and begins the next one.
func (c *checkpoint) answer(ctx actor.Context, m notestore.Result) {
	c.outage.endWait()
	c.answered++
	r := c.queue[0]
	switch value, ok := job.ParseCheckpoint(m.Text); {
	case m.Err != nil:
		ctx.Send(r.replyTo, c.explain(r, m.Err))
	case !ok:
		ctx.Send(r.replyTo, fmt.Errorf("simba: the note of %q is not a valid checkpoint: %.40q", c.name, m.Text))
	default:
		if load, isChecked := r.message.(CheckedLoad); isChecked && c.unknown && m.Text == "" {
			job.WarnUnreadable(load.Sink, c.term.Name())
		}
		ctx.Send(r.replyTo, value)
	}
	c.queue = c.queue[1:]
	if len(c.queue) > 0 {
		c.begin(ctx)
	}
}

// explain returns the caller's error for a failed request.
func (c *checkpoint) explain(r checkpointRequest, err error) error {
	name := c.term.Name()
	_, isSave := r.message.(Save)
	switch {
	case notestore.IsFinal(err):
		return err
	case errors.Is(err, backend.ErrExpired):
		return &term.EndedError{Name: name, Token: c.term.Token(), Reason: term.SessionExpired}
	case errors.Is(err, notestore.ErrNotHeld):
		return &term.EndedError{Name: name, Token: c.term.Token(), Reason: term.TakenOver}
	case !isSave:
		return fmt.Errorf("simba: loading the checkpoint of %q: %w", name, err)
	}
	return SaveUnknown(name, err)
}

// SaveUnknown returns the error of a save that the store has not confirmed.
func SaveUnknown(name string, cause error) error {
	return fmt.Errorf("%w: saving the checkpoint of %q: %w", notestore.ErrUnknown, name, cause)
}
