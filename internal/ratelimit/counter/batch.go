package counter

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
)

// maxBatches is the number of requests in flight. Those that are late do not count, so that a dead
// connection does not hold up the calls after it.
const maxBatches = 4

// entry is one count of a batch.
type entry struct {
	query *Query
	count backend.Count
	// readsNote makes the batch read the query's note at the same time.
	readsNote bool
	// then gets the result, unless the query has failed. If it is nil, the result answers the query.
	then func(actor.Context, Answer, backend.NoteEntry)
}

type batch struct {
	entries []entry
	sentAt  actor.Instant
	timer   actor.Timer
	isLate  bool

	results     []backend.CountResult // nil until the store has answered
	answeredAt  actor.Instant
	notes       map[string]backend.NoteEntry
	awaitsNotes bool
}

type (
	flush       struct{}
	gathered    struct{}
	batchIsLate struct{ id uint64 }
)

var errUnconfirmed = unknown(ErrNoAnswer)

func unknown(cause error) error { return fmt.Errorf("%w: %w", notestore.ErrUnknown, cause) }

func (c *counter) countAtStore(ctx actor.Context, q *Query) {
	e := entry{query: q, count: q.Count}
	e.count.Key = job.TallyKey(q.Name, q.Period)
	if q.isQuota() {
		e.readsNote = true
		e.then = func(ctx actor.Context, a Answer, note backend.NoteEntry) { c.inherit(ctx, q, a, note) }
	}
	c.enqueue(ctx, e)
}

func (c *counter) enqueue(ctx actor.Context, e entry) {
	c.queue = append(c.queue, e)
	c.planFlush(ctx)
}

// planFlush sends the queue after the messages that have arrived already. After a large batch, it
// waits a moment for those callers to come back, or the first ones would each use up a request.
func (c *counter) planFlush(ctx actor.Context) {
	if c.willFlush || len(c.queue) == 0 || c.prompt >= maxBatches {
		return
	}
	if len(c.queue) >= c.gathers || c.gathering == nil && ctx.Now() >= c.gathersUntil {
		c.willFlush = true
		ctx.After(0, flush{})
	} else if c.gathering == nil {
		c.gathering = ctx.After(c.gathersUntil.Sub(ctx.Now()), gathered{})
	}
}

func (c *counter) continueBatches(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case gathered:
		c.gathering = nil
		c.planFlush(ctx)
	case flush:
		if c.gathering != nil {
			c.gathering.Stop()
			c.gathering = nil
		}
		for c.willFlush = false; len(c.queue) > 0 && c.prompt < maxBatches; {
			c.send(ctx, c.takeEntries())
		}
	case *backend.CountAnswer:
		switch b := c.batches[m.ID]; {
		case b == nil:
		case m.Err != nil:
			c.failBatch(ctx, m.ID, m.Err)
		case len(m.Results) != len(b.entries):
			c.failBatch(ctx, m.ID, fmt.Errorf("simba: the store has sent %d results for %d counts", len(m.Results), len(b.entries)))
		default:
			b.results, b.answeredAt = m.Results, ctx.Now()
			c.completeBatch(ctx, m.ID)
		}
	case *backend.ReadNotesAnswer: // after an error, the next call inherits the note
		if b := c.batches[m.ID]; b != nil {
			b.awaitsNotes, b.notes = false, make(map[string]backend.NoteEntry)
			for _, e := range m.Entries {
				b.notes[e.Name] = e
			}
			c.completeBatch(ctx, m.ID)
		}
	case batchIsLate:
		b := c.batches[m.id]
		if b.isLate {
			c.failBatch(ctx, m.id, ErrNoAnswer)
			return
		}
		b.isLate, b.timer = true, ctx.After(c.Params.RenewInterval-c.lateAfter(), m)
		c.prompt--
		c.planFlush(ctx)
	}
}

func (c *counter) lateAfter() time.Duration { return c.Params.RenewInterval / 5 }

// takeEntries removes the next batch from the queue. Its keys differ, and are in order. A driver may
// repeat either all of its counts or none, so that a refund does not make other calls fail.
func (c *counter) takeEntries() (entries []entry) {
	next := c.queue[:min(len(c.queue), backend.MaxBatch)]
	mayRepeat := next[0].count.MayRepeat()
	slices.SortStableFunc(next, func(a, b entry) int { return strings.Compare(a.count.Key, b.count.Key) })
	entries = make([]entry, 0, len(next))
	var left []entry
	for _, e := range next {
		isRepetition := len(entries) > 0 && entries[len(entries)-1].count.Key == e.count.Key
		switch {
		case e.query.isAnswered:
		case isRepetition, e.count.MayRepeat() != mayRepeat:
			left = append(left, e)
		default:
			entries = append(entries, e)
		}
	}
	clear(next)
	if c.queue = c.queue[len(next)-len(left):]; len(c.queue) == 0 {
		c.queue = next[:0]
	}
	copy(c.queue, left)
	return entries
}

func (c *counter) send(ctx actor.Context, entries []entry) {
	if len(entries) == 0 {
		return
	}
	c.lastID++
	call := backend.Call{ID: c.lastID, ReplyTo: ctx.Self(), Timeout: c.Params.RenewInterval}
	b := &batch{entries: entries, sentAt: ctx.Now(), timer: ctx.After(c.lateAfter(), batchIsLate{call.ID})}
	c.batches[call.ID] = b
	c.prompt++
	counts := make([]backend.Count, len(entries))
	var names []string
	for i, e := range entries {
		if counts[i] = e.count; e.count.Calls < 0 {
			counts[i].Within = e.query.count(b.sentAt).Within
		}
		if e.count.Calls != 0 {
			e.query.isSent, e.query.obstacle = true, errUnconfirmed
		}
		if e.readsNote {
			names = append(names, e.query.Name)
		}
	}
	ctx.Send(c.Store, &backend.CountRequest{Call: call, Counts: counts})
	if b.awaitsNotes = len(names) > 0; b.awaitsNotes {
		ctx.Send(c.Store, &backend.ReadNotesRequest{Call: call, Names: slices.Compact(names)})
	}
}

func (c *counter) endBatch(ctx actor.Context, id uint64) *batch {
	b := c.batches[id]
	delete(c.batches, id)
	b.timer.Stop()
	if !b.isLate {
		c.prompt--
	}
	c.planFlush(ctx)
	return b
}

// completeBatch answers the entries if the store has answered both requests.
func (c *counter) completeBatch(ctx actor.Context, id uint64) {
	b := c.batches[id]
	if b.results == nil || b.awaitsNotes {
		return
	}
	var longest time.Duration
	for i, e := range b.entries {
		a := Answer{CountResult: b.results[i], Earliest: b.sentAt, Latest: b.answeredAt}
		if e.then == nil {
			e.query.answer(ctx, a)
		} else {
			e.then(ctx, a, b.notes[e.query.Name])
		}
		longest = max(longest, a.Left)
	}
	now := ctx.Now()
	c.gathers, c.gathersUntil = min(len(c.queue)+len(b.entries), backend.MaxBatch), now.Add(now.Sub(b.sentAt)/8)
	c.endBatch(ctx, id)
	if until := b.answeredAt.Add(longest); longest > 0 && until > c.sweepsUntil {
		const margin = 10 * time.Second // saves a message for each batch
		c.sweepsUntil = until.Add(margin)
		ctx.Send(c.Notes, notestore.WillExpire{Lifetime: longest + margin})
	}
}

func (c *counter) failBatch(ctx actor.Context, id uint64, err error) {
	for _, e := range c.endBatch(ctx, id).entries {
		switch q := e.query; {
		case errors.Is(err, backend.ErrNoCounts):
			c.roundsUntil, q.isSent = ctx.Now().Add(c.Params.RenewInterval), false
			c.countInNote(ctx, q)
		case q.isSent:
			q.fail(ctx, unknown(err))
		default:
			q.fail(ctx, err)
		}
	}
}
