package counter

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// isQuota reports whether a key needs so long to regain its burst that the calls in its note matter.
// A store that counts has such notes from v0.18, from before its migration, or from a copy.
func (q *Query) isQuota() bool { return time.Duration(q.Burst)*q.Count.Step > time.Minute }

// markPeriod returns the period of the key that marks a limit as inherited. A copy carries it along.
func markPeriod(period time.Duration) time.Duration { return -period }

// inherit answers a query with the store's result, unless the key's note has more calls than the store
// had before. It then sets the store's count to that number, and carries the query out again. Processes
// may do that at the same time, but one of them can then overwrite the count of another's first call.
//
// The note stays, because a write would need its lease. Instead a second key says that it has been
// inherited, or it would undo each reset.
func (c *counter) inherit(ctx actor.Context, q *Query, first Answer, stored backend.NoteEntry) {
	old := c.read(stored).tally(q)
	if old.Used <= first.Used-max(0, first.Counted) {
		q.answer(ctx, first)
		return
	}
	key := job.TallyKey(q.Name, q.Period)
	var counts []backend.Count
	if excess := first.Used - old.Used; excess >= 0 { // one more, because only a raise that counts a call sets the expiry
		counts = append(counts, backend.Count{Key: key, Calls: -excess - 1, Size: 1, Step: q.Count.Step, Burst: backend.MaxCount})
	}
	raise := RaiseTo(old)
	raise.Key = key
	mark := backend.Count{Key: job.TallyKey(q.Name, markPeriod(q.Period)), Calls: 1, Size: 1, Step: old.Left, Burst: 1}
	look := backend.Count{Key: mark.Key, Size: 1, Step: backend.MaxNoteLifetime, Burst: 1} // so the mark lasts until it is forgotten
	again := q.Count
	again.Key = key
	c.enqueue(ctx, entry{query: q, count: look, then: func(ctx actor.Context, a Answer, _ backend.NoteEntry) {
		if a.Used > 0 {
			q.answer(ctx, first)
		} else {
			c.countInOrder(ctx, q, append(counts, raise, mark, again)...)
		}
	}})
}

// RaiseTo returns the count that raises a key to t.Used calls, which must be above zero. A count cannot
// set Elapsed, so its step is chosen to let the key expire after t.Left.
func RaiseTo(t backend.Tally) backend.Count {
	return backend.Count{Calls: t.Used, Size: 1, Step: (t.Left-1)/time.Duration(t.Used) + 1, Burst: t.Used}
}

// countInOrder carries out one count after the other. The last one answers the query.
func (c *counter) countInOrder(ctx actor.Context, q *Query, counts ...backend.Count) {
	e := entry{query: q, count: counts[0]}
	if len(counts) > 1 {
		e.then = func(ctx actor.Context, _ Answer, _ backend.NoteEntry) { c.countInOrder(ctx, q, counts[1:]...) }
	}
	q.beginStep(ctx, q.obstacle)
	c.enqueue(ctx, e)
}
