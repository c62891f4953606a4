package scheduleset

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

// surveyed is the result of a survey.
type surveyed struct {
	holders []backend.Holder // in the order of the names
	err     error
}

// survey is an actor that reads the holders of jobs once.
type survey struct {
	Config
	set     actor.Ref
	unread  []string
	holders []backend.Holder
}

// Receive handles one message.
func (v *survey) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		v.read(ctx)
	case *backend.InspectAnswer:
		if m.Err != nil {
			v.finish(ctx, m.Err)
			return
		}
		v.holders = append(v.holders, m.Holders...)
		v.read(ctx)
	case Stop:
		v.finish(ctx, nil)
	case error:
		v.finish(ctx, m)
	}
}

func (v *survey) read(ctx actor.Context) {
	if len(v.unread) == 0 {
		v.finish(ctx, nil)
		return
	}
	size := backend.MaxBatch
	if limit := v.Session.Load().BatchLimits.Notes; limit > 0 { // a holder costs about as much as a note
		size = min(size, limit)
	}
	request(ctx, v.Env.Session, session.Inspect{Names: takeFirst(&v.unread, size)})
}

func (v *survey) finish(ctx actor.Context, err error) {
	ctx.Send(v.set, surveyed{holders: v.holders, err: err})
	ctx.Stop()
}
