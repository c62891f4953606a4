// Package keyturn lets the callers of one key of Once in a client go to the store one at a time. When
// one finds the key complete, so do all that wait.
package keyturn

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/term"
)

// Table has the keys of a client that have callers and are not complete. The zero value is ready for
// use, and all methods are safe for concurrent use.
type Table struct {
	mu    sync.Mutex
	turns map[id]*Turn
}

type id struct{ name, key string }

// Turn is the right to ask the store for one key.
type Turn struct {
	// Running is the term of the caller that runs its function or records it, or nil.
	Running atomic.Pointer[term.Term]

	table    *Table
	id       id
	callers  int           // guarded by table.mu
	taken    chan struct{} // has an element while a caller has the turn
	complete chan struct{} // closed after record is set
	record   job.Completion
}

// Join adds a caller of a key. That caller must call [Turn.Leave] or [Turn.Complete] once.
func (t *Table) Join(name, key string) *Turn {
	t.mu.Lock()
	defer t.mu.Unlock()
	turn := t.turns[id{name, key}]
	if turn == nil {
		if t.turns == nil {
			t.turns = make(map[id]*Turn)
		}
		turn = &Turn{
			table: t, id: id{name, key}, taken: make(chan struct{}, 1), complete: make(chan struct{}),
		}
		t.turns[turn.id] = turn
	}
	turn.callers++
	return turn
}

// Len returns the number of keys in the table.
func (t *Table) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.turns)
}

// Outcome says why [Turn.Await] has returned.
type Outcome int

// The outcomes.
const (
	Granted     Outcome = iota // the caller has the turn, until it calls Pass or Complete
	Completed                  // a different caller has found the key complete; see Record
	Cancelled                  // the context is done
	Interrupted                // the channel is closed
)

// Await waits for the turn, until ctx is done or interrupt is closed.
func (t *Turn) Await(ctx context.Context, interrupt <-chan struct{}) Outcome {
	select {
	case t.taken <- struct{}{}:
		return Granted
	case <-t.complete:
		return Completed
	case <-ctx.Done():
		return Cancelled
	case <-interrupt:
		return Interrupted
	}
}

// IsTaken reports whether a caller has the turn.
func (t *Turn) IsTaken() bool { return len(t.taken) > 0 }

// Pass gives the turn to the next caller.
func (t *Turn) Pass() { <-t.taken }

// Record returns the record of the key, after the outcome Completed.
func (t *Turn) Record() job.Completion { return t.record }

// Complete gives the record of the key to all callers that wait, and removes the one that has the turn.
// Later callers get a new turn, because an operator may have forgotten the key by then.
func (t *Turn) Complete(record job.Completion) {
	t.leave(true)
	t.record = record
	close(t.complete)
}

// Leave removes a caller that has not completed the key.
func (t *Turn) Leave() { t.leave(false) }

func (t *Turn) leave(complete bool) {
	t.table.mu.Lock()
	defer t.table.mu.Unlock()
	t.callers--
	if (complete || t.callers == 0) && t.table.turns[t.id] == t {
		delete(t.table.turns, t.id)
	}
}
