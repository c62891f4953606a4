package notestore

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/batchsize"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notecall"
	"github.com/simba-go/simba/internal/job/throttle"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// BatcherConfig configures the batcher of a client. All fields but IsReadable are required.
type BatcherConfig struct {
	Store   actor.Ref                // the store's own actor
	Timeout time.Duration            // of one call to the store
	Session func() *session.Snapshot // returns the state of the client's session; nil before it has one
	Sink    observe.Sink             // receives the warnings about sweeps, overload and records

	// IsReadable judges the notes that the store returns. Sink learns of those that it rejects.
	IsReadable func(lease, text string) bool
}

// extended reports whether the store has extended notes.
func (c *BatcherConfig) extended() bool {
	s := c.Session()
	return s != nil && s.ExtendedNotes
}

// NewBatcher returns the actor through which a client reads and writes notes. It takes
// [backend.NoteRequest], [backend.ReadNotesRequest] and [backend.WriteNotesRequest], and combines
// those that wait into one call. It passes [backend.ListNotesRequest] on, sweeps notes
// that are gone, and makes new calls of Once wait while the store is overloaded.
//
// A request waits for its turn as long as the store answers, so its Timeout does not apply, and its
// sender needs no timer. If the store stops answering, each request fails within two timeouts,
// or within a lease if the store was slow before.
func NewBatcher(c BatcherConfig) actor.Behavior {
	return &batcher{
		BatcherConfig: c,
		calls:         make(map[uint64]*batch),
		sweeper:       sweeper{BatcherConfig: c},
		throttle:      throttle.Throttle{Timeout: c.Timeout, Session: c.Session, Sink: c.Sink},
	}
}

// Further reads and writes of a client, such as those of checkpoints, wait.
const (
	maxBatches = 4  // calls under way for reads, and for writes
	maxSingles = 64 // the same for a store that takes one note per call
	// singleTime is how long writes go one by one after a store has refused a batch.
	singleTime = time.Minute
)

// batcher is the actor from [NewBatcher].
//
// Invariant: each request is either in the queue of a lane or in one of calls, until it has
// received exactly one answer.
type batcher struct {
	BatcherConfig
	reads, writes lane
	calls         map[uint64]*batch // under way, by ID
	lastID        uint64
	singleUntil   actor.Instant // see singleTime; zero if the store has refused no batch
	sweeper       sweeper
	throttle      throttle.Throttle
}

type batchTimeout struct{ id uint64 }

// Receive handles one message.
func (b *batcher) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case *backend.NoteRequest:
		b.enqueue(ctx, &b.writes, queued{note: m})
	case *backend.ReadNotesRequest:
		b.enqueue(ctx, &b.reads, queued{read: m})
	case *backend.WriteNotesRequest:
		b.enqueue(ctx, &b.writes, queued{writes: m})
	case *backend.ListNotesRequest:
		b.list(ctx, m)
	case flushLane:
		m.lane.timer = nil
		b.flush(ctx, m.lane)
	case *backend.NoteAnswer:
		b.answered(ctx, m.ID, outcome{err: m.Err, results: []backend.NoteResult{{Held: m.Held, Note: m.Note}}})
	case *backend.WriteNotesAnswer:
		b.answered(ctx, m.ID, outcome{err: m.Err, results: m.Results})
	case *backend.ReadNotesAnswer:
		b.answered(ctx, m.ID, outcome{err: m.Err, entries: m.Entries})
	case batchTimeout:
		b.answered(ctx, m.id, outcome{err: notecall.ErrNoAnswer})
	default:
		if first, ok := msg.(throttle.FirstRead); ok && !b.throttle.IsOn() {
			b.enqueue(ctx, &b.reads, queued{read: first.Request})
		} else if !b.throttle.Receive(ctx, msg) {
			b.sweeper.receive(ctx, msg)
		}
	}
	for read := b.throttle.Next(ctx); read != nil; read = b.throttle.Next(ctx) {
		b.enqueue(ctx, &b.reads, queued{read: read})
	}
}

func (b *batcher) list(ctx actor.Context, m *backend.ListNotesRequest) {
	if b.extended() {
		ctx.Send(b.Store, m)
	} else {
		ctx.Send(m.ReplyTo, &backend.ListNotesAnswer{ID: m.ID, Err: backend.ErrNoExtendedNotes})
	}
}

func (b *batcher) enqueue(ctx actor.Context, l *lane, q queued) {
	if q.note == nil && !b.extended() {
		q.fail(ctx, backend.ErrNoExtendedNotes)
		return
	}
	q.since = ctx.Now()
	l.queue = append(l.queue, q)
	if l.timer == nil {
		l.planFlush(ctx, l.calls > 0 && !b.single(ctx, l))
	}
}

// single reports whether each request of the lane needs its own call.
func (b *batcher) single(ctx actor.Context, l *lane) bool {
	return l == &b.writes && (!b.extended() || b.singleUntil != 0 && ctx.Now() < b.singleUntil)
}

// flush sends the requests of a lane, as far as the limit of calls allows. A slow store gets one
// call at a time, whose size follows its speed instead of its [backend.BatchLimits].
func (b *batcher) flush(ctx actor.Context, l *lane) {
	single, limit := b.single(ctx, l), maxBatches
	switch {
	case single:
		limit = maxSingles
	case l.limit.IsReduced(), b.throttle.IsOn():
		limit = 1
	}
	size := l.limit.Size()
	if s := b.Session(); s != nil && !b.throttle.IsOn() {
		size = l.limit.Within(s.BatchLimits.Notes)
	}
	for len(l.queue) > 0 && l.calls < limit {
		b.lastID++
		c := backend.Call{ID: b.lastID, ReplyTo: ctx.Self(), Timeout: b.Timeout}
		call := &batch{lane: l, sentAt: ctx.Now(), timer: ctx.After(c.Timeout, batchTimeout{c.ID})}
		switch {
		case l == &b.reads:
			ctx.Send(b.Store, call.takeReads(c, l.queue, size))
		case single:
			ctx.Send(b.Store, call.takeWrites(c, l.queue[:1], size))
		default:
			ctx.Send(b.Store, call.takeWrites(c, l.queue, size))
		}
		b.calls[c.ID] = call
		l.calls++
		l.drop(len(call.requests))
	}
}

func (b *batcher) answered(ctx actor.Context, id uint64, o outcome) {
	call := b.calls[id]
	if call == nil {
		return // it has timed out
	}
	delete(b.calls, id)
	call.timer.Stop()
	l := call.lane
	l.calls--
	l.limit.Observe(batchsize.Call{
		Size: call.size, Took: ctx.Now().Sub(call.sentAt), Timeout: b.Timeout, Failed: o.err != nil,
	})
	if l == &b.writes {
		b.throttle.WriteEnded(o.err)
	}
	switch err := call.check(o); {
	case err == nil:
		b.throttle.CallTook(ctx.Now().Sub(call.sentAt))
		b.nameUnreadable(call, o)
		call.answer(ctx, o)
	case l == &b.writes && len(call.requests) > 1 && errors.Is(err, backend.ErrNoExtendedNotes):
		b.singleUntil = ctx.Now().Add(singleTime) // the store waits for its migration
		l.queue = append(call.requests, l.queue...)
	default:
		call.fail(ctx, err)
		l.failOlder(ctx, b.Timeout, err)
	}
	l.callEnded(ctx)
}

// nameUnreadable warns of the unreadable notes in a valid outcome. It skips those that the call has
// written.
func (b *batcher) nameUnreadable(call *batch, o outcome) {
	if b.IsReadable == nil {
		return
	}
	for _, e := range o.entries {
		if !b.IsReadable(e.Name, e.Note.Text) {
			job.WarnUnreadable(b.Sink, e.Name)
		}
	}
	if call.lane != &b.writes {
		return
	}
	results := o.results
	for _, q := range call.requests {
		_, writes := q.content()
		for i, w := range writes {
			if text := results[i].Note.Text; text != w.Note.Text && !b.IsReadable(w.Lease.Name, text) {
				job.WarnUnreadable(b.Sink, w.Lease.Name)
			}
		}
		results = results[len(writes):]
	}
}
