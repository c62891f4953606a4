package scheduleset

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

// surveyed is the result of a survey.
type surveyed struct {
	holders []backend.Holder // of the jobs, in their order
	took    time.Duration
	err     error
}

// survey is an actor that reads once who leads the jobs.
type survey struct {
	Config
	set    actor.Ref
	unread []string // the jobs
	began  actor.Instant
	result surveyed
}

// Receive handles one message.
func (v *survey) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		v.began = ctx.Now()
		v.read(ctx)
	case *backend.InspectAnswer:
		v.answered(ctx, m)
	case Stop:
		v.finish(ctx, nil)
	case error:
		v.finish(ctx, m)
	}
}

func (v *survey) read(ctx actor.Context) {
	names := takeFirst(&v.unread, v.batchSize())
	if len(names) == 0 {
		v.finish(ctx, nil)
		return
	}
	request(ctx, v.Env.Session, session.Inspect{Names: names})
}

func (v *survey) batchSize() int {
	if limit := v.Session.Load().BatchLimits.Notes; limit > 0 { // a holder costs about as much as a note
		return min(limit, backend.MaxBatch)
	}
	return backend.MaxBatch
}

func (v *survey) answered(ctx actor.Context, a *backend.InspectAnswer) {
	if a.Err != nil {
		v.finish(ctx, a.Err)
		return
	}
	v.result.holders = append(v.result.holders, a.Holders...)
	v.read(ctx)
}

func (v *survey) finish(ctx actor.Context, err error) {
	v.result.took, v.result.err = ctx.Now().Sub(v.began), err
	ctx.Send(v.set, v.result)
	ctx.Stop()
}
