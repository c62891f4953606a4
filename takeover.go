package simba

import (
	"context"
	"errors"
	"fmt"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/eventlog"
	"github.com/simba-go/simba/internal/liveness"
)

// createLivenessFile creates the file of [WithFastTakeover], unless dir is empty.
func (c *Client) createLivenessFile(dir string) (err error) {
	if dir == "" {
		return nil
	}
	c.liveness, err = liveness.Create(dir, c.params.Lease)
	if errors.Is(err, errors.ErrUnsupported) {
		c.warnOfSlowTakeover(err)
	} else if err != nil {
		return paramsError([]error{fmt.Errorf("WithFastTakeover needs a writable directory: %w", err)})
	}
	return nil
}

func (c *Client) warnOfSlowTakeover(err error) {
	c.events.Log(&eventlog.AboutClient, eventlog.SlowTakeover{Err: err})
}

// watchDeaths closes the sessions of processes that have ended, now and until the client closes. ctx
// bounds the first round.
func (c *Client) watchDeaths(ctx context.Context) {
	if c.liveness == nil {
		return
	}
	w := &liveness.Watcher{
		File: c.liveness, CloseSession: c.closeDeadSession, Failed: c.warnOfSlowTakeover,
		Session: func() string { return c.view.Load().Session },
	}
	w.Check(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.life.Closing.Err() == nil { // a panic of the engine closes the client
		c.running.Go(func() { w.Run(c.life.Closing) })
	}
}

// closeDeadSession closes the session of a different process, and reports whether the store has
// confirmed it.
func (c *Client) closeDeadSession(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, c.params.RenewInterval)
	defer cancel()
	reply := make(firstReply, 1)
	c.store.Tell(&backend.CloseRequest{Call: backend.Call{ID: 1, ReplyTo: reply, Timeout: c.params.RenewInterval}, Session: id})
	select {
	case answer := <-reply:
		if a, ok := answer.(*backend.CloseAnswer); !ok || a.Err != nil {
			return false
		}
		c.events.Log(&eventlog.AboutClient, eventlog.DeadSessionClosed{Session: id})
		return true
	case <-ctx.Done():
		return false
	}
}
