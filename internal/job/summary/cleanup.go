package summary

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notecall"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
)

const (
	// cleanupPage is the size of a page of the list. The related notes of a page fit into one
	// batch.
	cleanupPage = 100
	// maxDeletions is the number of notes that a cleanup deletes at the same time.
	maxDeletions = 32
)

type listTimeout struct{}

// cleanup is an actor that goes through the permanent notes once. It deletes the summary of each
// name whose kept keys have all expired, unless the name has an unresolved failure or a pause. With
// the summary it deletes the name's control, unless a different kind of job uses it.
//
// Invariant: it works on one page at a time, which it lists, then checks, and then deletes from.
// It stops at the first failed call, because the next cleanup repeats the work.
//
// A name also stays if it has keys without Keep, a checkpoint, or the record of a period.
type cleanup struct {
	SummarizerConfig
	callID  uint64
	timer   actor.Timer // the timeout of the list, which the batcher does not have
	cursor  string      // of the next page; empty after the last one
	names   []string    // with an obsolete summary on this page
	queue   []*deletion
	running int // deletions
}

// relatedNames returns the notes that decide what to delete with the summary of name.
func relatedNames(name string) []string {
	return []string{job.ControlName(name), job.RunsName(name), job.PeriodName(name)}
}

// Receive handles one message.
func (c *cleanup) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		c.list(ctx)
	case listTimeout:
		c.fail(ctx, notecall.ErrNoAnswer)
	case *backend.ListNotesAnswer:
		if m.ID == c.callID {
			c.listed(ctx, m)
		}
	case *backend.ReadNotesAnswer:
		c.checked(ctx, m)
	case actor.Exited:
		c.running--
		c.proceed(ctx)
	}
}

func (c *cleanup) now() int64 { return c.Wall() / int64(time.Millisecond) }

func (c *cleanup) newCall(ctx actor.Context) backend.Call {
	c.callID++
	return backend.Call{ID: c.callID, ReplyTo: ctx.Self(), Timeout: c.Timeout}
}

func (c *cleanup) list(ctx actor.Context) {
	query := job.RecordsQuery("", c.cursor, cleanupPage)
	c.timer = ctx.After(c.Timeout, listTimeout{})
	ctx.Send(c.Store, &backend.ListNotesRequest{Call: c.newCall(ctx), Query: query})
}

func (c *cleanup) listed(ctx actor.Context, m *backend.ListNotesAnswer) {
	c.timer.Stop()
	c.callID++ // a repeated answer has no effect
	if m.Err != nil {
		c.fail(ctx, m.Err)
		return
	}
	c.cursor, c.names = m.Page.Next, nil
	var related []string
	for _, e := range m.Page.Entries {
		// A store may exceed the limit of a page. The next cleanup then deletes the rest.
		if name, ok := c.obsoleteName(e); ok && len(c.names) < backend.MaxBatch/len(relatedNames(name)) {
			c.names, related = append(c.names, name), append(related, relatedNames(name)...)
		}
	}
	if len(related) == 0 {
		c.proceed(ctx)
		return
	}
	ctx.Send(c.Store, &backend.ReadNotesRequest{Call: c.newCall(ctx), Names: related})
}

// obsoleteName returns the name of Once that e is about, and whether e is an obsolete summary.
func (c *cleanup) obsoleteName(e backend.NoteEntry) (name string, ok bool) {
	if !job.IsSummaryName(e.Name) {
		return "", false
	}
	s, ok := job.ParseSummary(e.Note.Text)
	if !ok && job.HasRole(e.Name, job.SummaryName("")) { // the batcher does not see lists
		job.WarnUnreadable(c.Events, e.Name)
	}
	return s.Name, s.IsObsolete(c.now()) && e.Name == job.SummaryName(s.Name)
}

// checked plans the deletions of a page, given the related notes of its names.
func (c *cleanup) checked(ctx actor.Context, m *backend.ReadNotesAnswer) {
	if m.Err != nil {
		c.fail(ctx, m.Err)
		return
	}
	entries := m.Entries
	for _, name := range c.names {
		control, runs, period := entries[0].Note, entries[1].Note, entries[2].Note
		entries = entries[3:]
		if job.ParseControl(control.Text).Pause.At(c.now()).ID != 0 {
			continue // the summary lets a later cleanup find the control
		}
		if control.Version > 0 && runs.Text == "" && period.Text == "" {
			c.queue = append(c.queue, &deletion{Env: c.Env, name: job.ControlName(name), isUnused: c.isUnusedControl()})
		}
		c.queue = append(c.queue, &deletion{Env: c.Env, name: job.SummaryName(name), isUnused: c.isUnusedSummary()})
	}
	c.proceed(ctx)
}

func (c *cleanup) isUnusedSummary() func(text string) bool {
	now := c.now()
	return func(text string) bool {
		s, _ := job.ParseSummary(text)
		return s.IsObsolete(now)
	}
}

// isUnusedControl accepts a control without a pause in force, and without anything for or from a
// leader.
func (c *cleanup) isUnusedControl() func(text string) bool {
	now := c.now()
	return func(text string) bool {
		control := job.ParseControl(text)
		forLeaders := len(control.Runs) > 0 || control.StepDown != job.StepDown{} || control.Confirmed != job.Confirmation{}
		return control.Pause.At(now).ID == 0 && !forLeaders
	}
}

// proceed begins the next deletions. After the last one, it lists the next page or stops.
func (c *cleanup) proceed(ctx actor.Context) {
	for len(c.queue) > 0 && c.running < maxDeletions {
		ctx.Spawn("delete "+c.queue[0].name, c.queue[0])
		c.queue = c.queue[1:]
		c.running++
	}
	switch {
	case c.running > 0:
	case c.cursor != "":
		c.list(ctx)
	default:
		ctx.Stop()
	}
}

func (c *cleanup) fail(ctx actor.Context, err error) {
	if !errors.Is(err, backend.ErrNoExtendedNotes) {
		c.Events(observe.CallFailed{Operation: observe.Sweep, Err: err})
	}
	ctx.Stop()
}

// deletion is an actor that tries once to lock a note, and deletes it with the release of that lock
// if it is still unused.
type deletion struct {
	notestore.Env
	name     string
	isUnused func(text string) bool
	lock     actor.Ref
}

type deletionTimeout struct{}

// Receive handles one message.
func (d *deletion) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		names := []string{d.name}
		config := lock.Config{Names: names, Notes: names, Session: d.Session, Sink: d.Sink}
		d.lock = ctx.Spawn("lock "+d.name, lock.New(config))
		ctx.Send(d.lock, actor.NewRequest(lock.Acquire{Once: true}, ctx.Self()))
		ctx.After(d.Timeout, deletionTimeout{})
	case lock.Acquired:
		ctx.Send(d.lock, actor.NewRequest(lock.Release{Note: d.write(ctx, m)}, ctx.Self()))
		d.lock = nil
	case deletionTimeout:
		notestore.Release(ctx, d.lock)
	case actor.Exited:
		ctx.Stop()
	}
}

// write returns the write that deletes the note, or nil if the note must stay.
func (d *deletion) write(ctx actor.Context, m lock.Acquired) *backend.NoteWrite {
	if m.Notes == nil || !d.isUnused(m.Notes[0].Note.Text) {
		return nil
	}
	ctx.Send(d.Store, notestore.WillExpire{})
	return &backend.NoteWrite{
		Lease:  backend.Lease{Name: d.name, Token: m.Terms[0].Token()},
		Note:   backend.Note{Version: m.Notes[0].Note.Version + 1},
		Delete: true,
	}
}
