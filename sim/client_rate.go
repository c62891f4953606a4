package sim

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/ratelimit"
)

// Limit asks the client's limiters to count a call. The reply is the answer to the [ratelimit.Take].
// The limiters of all clients read the true time, because they need wall clocks that agree.
func (c *Client) Limit(take *ratelimit.Take) *Reply {
	if c.limiters == nil {
		c.limiters = c.Spawn("limiters", slowSpin{ratelimit.New(ratelimit.Config{
			Session: c.Session, Notes: c.jobEnv().Store, Params: c.cluster.Params, View: c.Snapshot, Spawn: c.Spawn, Sink: c.sink,
			Wall: func() int64 { return int64(wallEpoch) + int64(c.world.now) },
		})})
	}
	reply := &Reply{}
	ask(c.limiters, take, func(answer actor.Message) {
		switch a := answer.(type) {
		case ratelimit.Passed:
			if a.Local {
				c.cluster.Monitor.Occurred[LocalTurn]++
				c.cluster.Monitor.onFallback(c, "passes a call on its local share")
			}
		case ratelimit.Failed:
			c.cluster.Monitor.onFallback(c, fmt.Sprintf("fails a call of a limiter with %q", a.Err))
		}
		reply.Tell(answer)
	})
	return reply
}

// CancelTake tells the limiters of the current process that the caller of take has left.
func (c *Client) CancelTake(take *ratelimit.Take) { c.limiters.Tell(ratelimit.Cancel{Take: take}) }

// slowSpin lets a limiter's timers of one nanosecond fire after spinPause. The waiters of a local
// share can set that timer again and again; see the known limit at whenToBook in package ratelimit.
// A second of that would take a billion steps.
type slowSpin struct{ actor.Behavior }

const spinPause = 10 * time.Millisecond

func (b slowSpin) Receive(ctx actor.Context, msg actor.Message) {
	b.Behavior.Receive(slowSpinContext{ctx}, msg)
}

type slowSpinContext struct{ actor.Context }

func (c slowSpinContext) After(d time.Duration, msg actor.Message) actor.Timer {
	if d == time.Nanosecond {
		d = spinPause
	}
	return c.Context.After(d, msg)
}
