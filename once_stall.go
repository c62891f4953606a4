package simba

import (
	"context"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// heldTerms implements holder.
func (o *onceCall) heldTerms() []*Term {
	if t := o.term.Load(); t != nil {
		return []*Term{t}
	}
	return nil
}

// callContext implements holder.
func (o *onceCall) callContext() context.Context { return o.callerCtx }

// reportStall implements holder.
func (o *onceCall) reportStall(event observe.WorkStalled) { o.client.lockSink(event) }

// giveUp implements holder.
func (o *onceCall) giveUp(t *Term) {
	o.stalled.Store(true)
	o.client.expire([]*Term{t}, func() { o.abandon(t) })
	o.cancelRun(ErrStalled)
}

// abandon ends the run as a failure, unless its function has returned. Other callers can then run the
// key, in this process too.
func (o *onceCall) abandon(t *Term) {
	if !o.term.CompareAndSwap(t, nil) {
		return
	}
	o.ref.Tell(job.Returned{Err: ErrStalled})
	o.summarize(context.Background(), ErrStalled)
	o.turn.running.Store(nil)
	<-o.turn.busy // does not block: this call has the turn
}
