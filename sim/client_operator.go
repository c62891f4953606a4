package sim

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/assembly"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/operator"
)

func (c *Client) wallNanos() int64 { return int64(c.wallClock()) }

// operatorsPart returns the connection of an election to the requests of operators.
func (c *Client) operatorsPart() *assembly.Operators {
	if c.listener == nil {
		c.listener = c.Spawn("listener", operator.NewListener(c.jobEnv()))
	}
	return &assembly.Operators{Listener: c.listener, Wall: c.wallNanos}
}

// Control has the requests of operators for one name; see [Client.Request].
type Control = job.Control

// Request changes the requests for name, as an operator does. The reply is an error unless the store
// has confirmed that.
func (c *Client) Request(name string, change func(*Control)) *Reply {
	reply := &Reply{}
	c.Spawn("operator of "+name, actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		switch m := msg.(type) {
		case actor.Started:
			ctx.Spawn("request "+name, operator.NewRequest(c.jobEnv(), name, change, ctx.Self()))
		case notestore.Amended:
			if m.Err != nil {
				msg = m.Err
			}
			reply.Tell(msg)
			ctx.Stop()
		}
	}))
	return reply
}
