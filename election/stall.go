package election

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/watchdog"
	"github.com/simba-go/simba/term"
)

// Stall says that the watchdog of the work under Term has expired. The election hands the term over,
// without a drain, and whatever its policies are.
type Stall struct{ Term *term.Term }

func (e *election) stall(ctx actor.Context, m Stall) {
	switch {
	case m.Term != e.term:
		if m.Term == e.task.term { // a handover has ended the term, but the host may still hold a permit
			e.cancelTask(m.Term.Reason())
		}
	case e.machine.State() == SteppingDown && !e.handover.draining():
		// The task is cancelled already. Its term loses the extension, and the host learns why.
		if e.handover.extended {
			e.shortenTerm(ctx)
		}
		e.cancelTask(e.handover.reason)
	default:
		cooldown := e.restartDelay(watchdog.ErrStalled, ctx.Now().Sub(e.task.startedAt))
		e.stepDown(ctx, StepDown{Cooldown: cooldown, Now: true})
	}
}

// hasStalledWorkers reports whether the goroutines to which OnElected has left the work have stalled.
// The election cannot see them return, so the term keeps the time that it has promised them.
func (e *election) hasStalledWorkers() bool {
	return !e.HasTask && e.runningTerm() == nil && term.HasStalled(e.term)
}
