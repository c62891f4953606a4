package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// Permit makes the client acquire a permit of a semaphore, a read lock or a write lock. If once is
// set, it does not wait for a holder.
func (c *Client) Permit(once bool, r slots.Request) *Lock {
	l := &Lock{Acquired: &Reply{}, names: []string{r.Name}, ref: slots.NewTicket(c.permitManager(), r, func() {})}
	ask(l.ref, lock.Acquire{Once: once}, func(answer actor.Message) {
		switch a, ok := answer.(lock.Acquired); {
		case ok && a.Terms[0].Token() == 0:
			c.cluster.Monitor.onLocalPermit(c, r, a.Terms[0])
		case ok:
			c.cluster.Monitor.onPermit(c, r, a.Terms[0])
		case isShareUsed(answer):
			c.cluster.Monitor.onFallback(c, "refuses a try because its local share is used")
		}
		l.Acquired.Tell(answer)
	})
	return l
}

// WaitAtMost abandons l unless it has its answer after d. Like simba.WaitAtMost, it then finds out
// whether the store was unavailable.
func (c *Client) WaitAtMost(l *Lock, d time.Duration) {
	generation := c.generation
	c.world.In(d, func() {
		if l.Acquired.Done() || c.generation != generation {
			return
		}
		ask(l.ref, lock.Abandon{}, func(why actor.Message) {
			if isShareUsed(why) {
				c.cluster.Monitor.onFallback(c, "ends a wait because its local share is used")
				return
			}
			ask(c.Session, session.Diagnose{Patience: d / 2}, func(answer actor.Message) {
				if err, fails := answer.(error); fails {
					c.cluster.Monitor.onFallback(c, fmt.Sprintf("ends a wait with %q", err))
				}
			})
		})
	})
}

// isShareUsed reports whether an answer says that the client has no local permit left.
func isShareUsed(answer actor.Message) bool {
	full, ok := answer.(*slots.FullError)
	return ok && !full.Holder.Held
}

func (c *Client) permitManager() actor.Ref {
	if c.permits == nil {
		c.permits = c.Spawn("permits", slots.New(slots.Config{
			Session: c.Session, Store: &c.cluster.storeAddress, Params: c.cluster.Params, Sink: c.sink, Spawn: c.Spawn,
			Clock:         c.Node,
			Costly:        c.cluster.CostlyReads,
			ExtendedNotes: func() bool { return c.Snapshot().ExtendedNotes },
		}))
	}
	return c.permits
}

// heldPermit is a term that a client has given to a caller.
type heldPermit struct {
	slots.Request
	term  *term.Term
	lease *termRecord // readers share one
	queue *termRecord // of a writer, which keeps readers out with that lease; otherwise lease again
}

// limitFor returns how many permits may be valid with next: the highest limit among their callers.
func (m *Monitor) limitFor(next heldPermit) int {
	highest := next.Limit
	for _, other := range m.permits {
		if other.Name == next.Name {
			highest = max(highest, other.Limit)
		}
	}
	return highest
}

// onPermit checks a new term against the others of its semaphore or read-write lock. Like invariant
// 1, it leaves out terms whose leases the store has lost or ended early.
func (m *Monitor) onPermit(c *Client, r slots.Request, t *term.Term) {
	void := func(p heldPermit) bool {
		return p.lease.processEnded || p.lease.mayOverlap || p.queue.mayOverlap || m.store.expiresEarly(p.term.Session()) ||
			!p.lease.node.Now().Before(term.ExpiresAt(p.term))
	}
	node := m.nodeRecord(c.Node)
	lease := node.term(t.Name(), t.Token())
	next := heldPermit{r, t, lease, lease}
	if queues := node.termsByName[slots.LeasesOf(r.Name, r.Kind).Queue()]; r.Kind == slots.Write && len(queues) > 0 {
		next.queue = queues[len(queues)-1]
	}
	if m.permits = slices.DeleteFunc(m.permits, void); void(next) {
		return
	}
	valid, limit := 1, m.limitFor(next)
	for _, other := range m.permits {
		switch {
		case other.Name != r.Name:
		case r.Kind == slots.Permit:
			if valid++; valid > limit || other.term.Name() == t.Name() {
				m.violateOn(c.Node, WithinLimit, "%s is permit %d of %d, beside %s", describeTerm(t), valid, limit, describeTerm(other.term))
			}
		case r.Kind == slots.Write || other.Kind == slots.Write:
			m.violateOn(c.Node, WriterAlone, "gets the %s lock of %q while %s has a valid %s lock", r.Kind, r.Name, other.lease.node, other.Kind)
		}
	}
	m.permits = append(m.permits, next)
}
