package runner

import (
	"context"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/term"
)

// movePollInterval is the time between two looks at the end of a term whose partition moves.
const movePollInterval = 50 * time.Millisecond

// isMoving reports whether t is the term of a partition that moves only to even the load. The end of
// such a term is beyond the deadline that renewals extend, until a shutdown brings it forward.
func (r *Runner) isMoving(t *simba.Term) bool {
	_, untilEnd := term.Cap((*term.Term)(t))
	left := t.Remaining()
	return untilEnd > left+movePollInterval && left > r.stopMargin()
}

// awaitMove asks CMD to end. It returns when CMD has ended or is unhealthy, or when its term has only
// the usual time left.
func (r *Runner) awaitMove(p *child.Process, t *simba.Term, env []string) {
	if p.AskToEnd(); r.GraceLimitsMove {
		p.BeginGrace()
	}
	ctx, cancel := context.WithCancelCause(r.Signals.StopRequested)
	_, awaitChecks := r.watchHealth(ctx, t, env, cancel)
	defer awaitChecks()
	defer cancel(nil)
	for r.isMoving(t) {
		select {
		case <-p.Done():
			return
		case <-ctx.Done():
			return
		case <-time.After(movePollInterval):
		}
	}
}
