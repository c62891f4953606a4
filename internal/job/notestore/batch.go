package notestore

import (
	"fmt"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// batch is one call to the store for several requests.
//
// Invariant: the call has no name twice. A batch of writes has one session, and its results are in
// the order of requests.
type batch struct {
	lane     *lane
	requests []queued
	size     int            // the number of notes in the call
	index    map[string]int // the place of each name that is read
	sentAt   actor.Instant
	timer    actor.Timer
}

// outcome is the store's answer to a batch: an error, the results of writes, or the entries of
// reads.
type outcome struct {
	err     error
	results []backend.NoteResult
	entries []backend.NoteEntry
}

// takeReads fills the batch from the head of queue, and returns the request for the store. It takes
// the first request whatever its size.
func (c *batch) takeReads(call backend.Call, queue []queued, limit int) actor.Message {
	r := &backend.ReadNotesRequest{Call: call}
	c.index = make(map[string]int, min(2*len(queue), backend.MaxBatch))
	n := 0
	for _, q := range queue {
		if n > 0 && len(r.Names)+len(q.read.Names) > limit {
			break
		}
		for _, name := range q.read.Names {
			if _, ok := c.index[name]; !ok {
				c.index[name] = len(r.Names)
				r.Names = append(r.Names, name)
			}
		}
		n++
	}
	c.requests, c.size = queue[:n:n], len(r.Names)
	return r
}

// takeWrites is like takeReads.
func (c *batch) takeWrites(call backend.Call, queue []queued, limit int) actor.Message {
	r := &backend.WriteNotesRequest{Call: call}
	names := make(map[string]bool)
	isTaken := func(w backend.NoteWrite) bool { return names[w.Lease.Name] }
	n := 0
	for _, q := range queue {
		session, writes := q.content()
		fits := session == r.Session && len(r.Writes)+len(writes) <= limit
		if n > 0 && (!fits || slices.ContainsFunc(writes, isTaken)) {
			break
		}
		for _, w := range writes {
			names[w.Lease.Name] = true
		}
		r.Session, r.Writes = session, append(r.Writes, writes...)
		n++
	}
	c.requests, c.size = queue[:n:n], len(r.Writes)
	if only := queue[0].note; n == 1 && only != nil {
		return &backend.NoteRequest{Call: call, Session: only.Session, Lease: only.Lease, Note: only.Note}
	}
	return r
}

// check returns an error unless o has a result or an entry for each note.
func (c *batch) check(o outcome) error {
	if got := len(o.results) + len(o.entries); o.err == nil && got != c.size {
		return fmt.Errorf("simba: the store answered for %d of %d notes", got, c.size)
	}
	return o.err
}

// answer sends each request its part of a valid outcome.
func (c *batch) answer(ctx actor.Context, o outcome) {
	results := o.results
	for _, q := range c.requests {
		switch {
		case q.note != nil:
			ctx.Send(q.note.ReplyTo, &backend.NoteAnswer{ID: q.note.ID, Held: results[0].Held, Note: results[0].Note})
			results = results[1:]
		case q.writes != nil:
			n := len(q.writes.Writes)
			ctx.Send(q.writes.ReplyTo, &backend.WriteNotesAnswer{ID: q.writes.ID, Results: results[:n:n]})
			results = results[n:]
		default:
			entries := make([]backend.NoteEntry, len(q.read.Names))
			for i, name := range q.read.Names {
				entries[i] = o.entries[c.index[name]]
			}
			ctx.Send(q.read.ReplyTo, &backend.ReadNotesAnswer{ID: q.read.ID, Entries: entries})
		}
	}
}

func (c *batch) fail(ctx actor.Context, err error) {
	for _, q := range c.requests {
		q.fail(ctx, err)
	}
}
