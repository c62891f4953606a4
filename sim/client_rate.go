package sim

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/ratelimit"
)

// Limit asks the client's limiters to count a call. The reply is the answer to the [ratelimit.Take].
// The limiters of all clients read the true time, because they need wall clocks that agree.
func (c *Client) Limit(take *ratelimit.Take) *Reply {
	if c.limiters == nil {
		c.limiters = c.Spawn("limiters", ratelimit.New(ratelimit.Config{
			Session: c.Session, Notes: c.jobEnv().Store, Params: c.cluster.Params, View: c.Snapshot, Spawn: c.Spawn, Sink: c.sink,
			Wall: func() int64 { return int64(wallEpoch) + int64(c.world.now) },
		}))
	}
	reply := &Reply{}
	c.limiters.Tell(actor.NewRequest(take, reply))
	return reply
}
