package sim

import (
	"fmt"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/ratelimit"
	"github.com/simba-go/simba/internal/ratelimit/counter"
)

// Limit asks the client's limiters to count calls. The reply is the answer to the [ratelimit.Take].
func (c *Client) Limit(take *ratelimit.Take) *Reply {
	if c.limiters == nil {
		counts := c.Spawn("counter", returnWatcher{c.cluster, counter.New(counter.Config{
			Session: c.Session, Store: &c.cluster.storeAddress, Notes: c.jobEnv().Store, Params: c.cluster.Params, View: c.Snapshot,
			Spawn: c.Spawn, Sink: c.sink, Wall: c.limiterWall,
		})})
		c.limiters = c.Spawn("limiters", ratelimit.New(ratelimit.Config{Counter: counts, Params: c.cluster.Params}))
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

// limiterWall returns the machine's wall clock, which drifts and jumps. If the store does not count,
// it returns the true time, because the clocks must then agree.
func (c *Client) limiterWall() int64 {
	if c.cluster.StoreFaults.NoCounts {
		return int64(wallEpoch) + int64(c.world.now)
	}
	return c.wallNanos()
}

// CancelTake tells the limiters of the current process that the caller of take has left.
func (c *Client) CancelTake(take *ratelimit.Take) { c.limiters.Tell(ratelimit.Cancel{Take: take}) }

// returnWatcher records when a counter sends a request that gives turns back.
type returnWatcher struct {
	cluster *Cluster
	actor.Behavior
}

func (w returnWatcher) Receive(ctx actor.Context, msg actor.Message) {
	w.Behavior.Receive(returnContext{ctx, w.cluster}, msg)
}

type returnContext struct {
	actor.Context
	cluster *Cluster
}

func (c returnContext) Send(to actor.Ref, msg actor.Message) {
	if r, ok := msg.(*backend.CountRequest); ok && !r.Counts[0].MayRepeat() {
		c.cluster.returns[&r.Counts[0]] = c.cluster.now
	}
	c.Context.Send(to, msg)
}

// admitsCount reports whether the store carries a request out. Like a driver, it does not repeat one
// that gives turns back. It adds those that have stalled to StalledReturns.
func (c *Cluster) admitsCount(r *backend.CountRequest) bool {
	first := &r.Counts[0]
	if first.MayRepeat() {
		return true
	}
	sentAt, isNew := c.returns[first]
	delete(c.returns, first)
	if isNew && c.now.Sub(sentAt) > first.Step/4 {
		c.StalledReturns -= first.Calls
	}
	return isNew
}
