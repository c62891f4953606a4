package simba

import (
	"context"

	"github.com/simba-go/simba/internal/client/eventlog"
)

// watchingRestarts returns the task of an election with the policy [Restart] after nil. It logs the
// first restart, unless the program has chosen that policy.
//
// A task that returns nil during a shutdown does not run again. It may have seen the signal itself,
// or have called Close or Leave, whose handover begins a little later.
func (c *Client) watchingRestarts(cfg *electionConfig) TaskFunc {
	fn, leaving := cfg.task, cfg.leaving
	if leaving == nil {
		leaving = c.life.Closing
	}
	var returnedIn *Term // the tasks of an election run one at a time
	return func(ctx context.Context, t *Term) error {
		isRestart := t == returnedIn
		returnedIn = nil
		if isRestart && leaving.Err() != nil {
			<-ctx.Done()
			return nil
		}
		if isRestart && cfg.firstRestart != nil {
			cfg.firstRestart.Do(func() {
				c.events.Log(&cfg.about, eventlog.TaskRestarted{Name: t.Name(), Token: t.Token()})
			})
		}
		err := fn(ctx, t)
		if err == nil {
			returnedIn = t
		}
		return err
	}
}
