package simba

import "context"

type nameAndKey struct{ name, key string }

// keyTurn lets the callers of one key in a client go to the store one at a time. When one finds the
// key complete, so do all that wait.
//
// Invariant: Client.keys has the turn while it has callers and is not complete.
type keyTurn struct {
	callers  int           // guarded by Client.mu
	busy     chan struct{} // has an element while a caller has the turn
	complete chan struct{} // closed after result is set
	result   OnceResult
}

// takeTurn waits for the other callers of the key in this client, and then asks the store.
func (o *onceCall) takeTurn(ctx context.Context, fn TaskFunc) (result OnceResult, err error) {
	turn := o.joinTurn()
	hasTurn, complete := false, false
	defer func() { // also if fn panics
		o.leaveTurn(turn, complete)
		if complete {
			turn.result = OnceResult{At: result.At, By: result.By}
			close(turn.complete)
		} else if hasTurn {
			<-turn.busy
		}
	}()
	for !hasTurn {
		recheck, ok := o.client.admission(ctx)
		if !ok {
			return result, o.notStarted(ctx)
		}
		select {
		case turn.busy <- struct{}{}:
			hasTurn = true
		case <-turn.complete:
			return turn.result, nil
		case <-ctx.Done():
			return result, o.notStarted(ctx)
		case <-recheck:
		}
	}
	result, err = o.ask(ctx, fn)
	complete = err == nil
	return result, err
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
