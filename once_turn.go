package simba

import (
	"context"
	"sync/atomic"

	"github.com/simba-go/simba/internal/job"
)

type nameAndKey struct{ name, key string }

// keyTurn lets the callers of one key in a client go to the store one at a time. When one finds the
// key complete, so do all that wait.
//
// Invariant: Client.keys has the turn while it has callers and is not complete.
type keyTurn struct {
	callers  int           // guarded by Client.mu
	busy     chan struct{} // has an element while a caller has the turn
	complete chan struct{} // closed after record is set
	record   job.Completion
	running  atomic.Pointer[Term] // of the caller that runs its function or records it, or nil
}

// takeTurn waits for the other callers of the key in this client, and then asks the store.
func (o *onceCall) takeTurn(ctx context.Context, fn TaskFunc) (result OnceResult, err error) {
	turn := o.joinTurn()
	o.turn = turn
	hasTurn, complete := false, false
	defer func() { // also if fn panics
		o.leaveTurn(turn, complete)
		if complete {
			turn.record = o.record
			close(turn.complete)
		} else if hasTurn {
			<-turn.busy
		}
	}()
	for !hasTurn {
		recheck, ok := o.client.life.Admission(ctx)
		if !ok {
			return result, o.notStarted(ctx)
		}
		select {
		case turn.busy <- struct{}{}:
			hasTurn = true
		case <-turn.complete:
			return o.finished(false, job.Finished{Record: turn.record})
		case <-ctx.Done():
			return result, o.gaveUpWaiting(ctx)
		case <-recheck:
		}
	}
	result, err = o.ask(ctx, fn)
	complete = err == nil
	return result, err
}

// gaveUpWaiting returns the error of a caller that has not had its turn. If the key is in progress,
// it is the error that a caller in a different process gets.
func (o *onceCall) gaveUpWaiting(ctx context.Context) error {
	err, name := o.notStarted(ctx), job.KeyName(o.name, o.key)
	switch t := o.turn.running.Load(); {
	case t != nil:
		err.Last = &HeldError{Holder: Holder{
			Name: name, Held: true, Session: t.engine().Session(), Label: o.client.label,
			Token: t.Token(), Remaining: t.Remaining(),
		}}
	case err.Last == nil && len(o.turn.busy) > 0: // the store works, and the caller before this one waits
		err.Last = &HeldError{Holder: Holder{Name: name}, ThisClient: true}
	}
	return err
}

func (o *onceCall) joinTurn() *keyTurn {
	c := o.client
	c.mu.Lock()
	defer c.mu.Unlock()
	turn := c.keys[o.nameAndKey]
	if turn == nil {
		turn = &keyTurn{busy: make(chan struct{}, 1), complete: make(chan struct{})}
		c.keys[o.nameAndKey] = turn
	}
	turn.callers++
	return turn
}

func (o *onceCall) leaveTurn(turn *keyTurn, complete bool) {
	c := o.client
	c.mu.Lock()
	defer c.mu.Unlock()
	turn.callers--
	if (complete || turn.callers == 0) && c.keys[o.nameAndKey] == turn {
		delete(c.keys, o.nameAndKey)
	}
}
