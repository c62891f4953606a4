package simba

import (
	"context"
	"time"

	"github.com/simba-go/simba/internal/lifecycle"
	"github.com/simba-go/simba/observe"
)

// draining returns the context for the function of a call that has a Drain.
func (o *onceCall) draining(ctx context.Context, t *Term) (context.Context, context.CancelCauseFunc) {
	o.drain = &lifecycle.Drain{
		Length:   o.options.Drain,
		OfWorker: o.ofWorker,
		Begins: func(limit time.Duration) {
			o.client.lockSink(observe.RunDraining{Name: o.name, Token: t.Token(), Limit: limit})
		},
	}
	return o.client.life.Draining(ctx, o.drain)
}

// innerDrain returns the time that calls of Once in the current run may need to finish.
func (e *Election) innerDrain() time.Duration {
	if f := e.run.Load(); f != nil {
		return f.InnerDrain()
	}
	return 0
}
