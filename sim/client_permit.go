package sim

import (
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/unordered"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/permit"
	"github.com/simba-go/simba/term"
)

// Permit makes the client acquire a permit of a semaphore, a read lock or a write lock. If once is
// set, it does not wait for a holder.
func (c *Client) Permit(once bool, r permit.Request) *Lock {
	return c.askTicket(permit.NewTicket(c.permitManager(), r, func() {}), once, r)
}

// UnorderedPermit is like [Client.Permit], for the unordered form of a semaphore.
func (c *Client) UnorderedPermit(once bool, r permit.Request) *Lock {
	if c.unordered == nil {
		c.unordered = c.Spawn("unordered permits", unordered.New(unordered.Config{
			Session: c.Session, Params: c.cluster.Params, Sink: c.sink, Spawn: c.Spawn, Costly: c.cluster.CostlyReads,
		}))
	}
	return c.askTicket(unordered.NewTicket(c.unordered, r.Name, r.Limit, func() {}), once, r)
}

func (c *Client) askTicket(ticket actor.Ref, once bool, r permit.Request) *Lock {
	l := &Lock{Acquired: &Reply{}, names: []string{r.Name}, ref: ticket}
	_, isUnordered := ticket.(*unordered.Ticket)
	ask(l.ref, lock.Acquire{Once: once}, func(answer actor.Message) {
		if a, ok := answer.(lock.Acquired); ok {
			c.cluster.Monitor.onPermit(c, r, a.Terms[0], isUnordered)
		}
		l.Acquired.Tell(answer)
	})
	return l
}

func (c *Client) permitManager() actor.Ref {
	if c.permits == nil {
		c.permits = c.Spawn("permits", permit.New(permit.Config{
			Session: c.Session, Store: &c.cluster.storeAddress, Params: c.cluster.Params, Sink: c.sink, Spawn: c.Spawn,
			MayOvertake: func() bool { return c.Snapshot().ExtendedNotes }, TokensAreTimes: !c.cluster.CountsTokens,
		}))
	}
	return c.permits
}

// heldPermit is a term that a client has given to a caller.
type heldPermit struct {
	permit.Request
	term     *term.Term
	lease    *termRecord // readers share one
	overtook bool        // the client has taken it without a turn
}

// onLimitCall notes how a client learns the limit of a semaphore: only one that overtakes reads it
// without the queue.
func (m *Monitor) onLimitCall(sender *simActor, name string, overtakes bool) {
	if l, ok := permit.ParseName(name); ok && l.Slot < 0 {
		m.nodeRecord(sender.node).overtakes = overtakes
	}
}

// limitFor returns how many permits may be valid with next. That is its own limit, unless a client
// has overtaken: a frozen client may change the limit at that moment, and then the higher one counts.
// It also does beside a permit of the unordered form.
func (m *Monitor) limitFor(next heldPermit) int {
	highest, overtaken := next.Limit, next.overtook
	for _, other := range m.permits {
		if other.Name == next.Name {
			highest, overtaken = max(highest, other.Limit), overtaken || other.overtook
		}
	}
	if overtaken {
		return highest
	}
	return next.Limit
}

// onPermit checks a new term against the others of its semaphore or read-write lock. Like invariant
// 1, it leaves out terms whose leases the store has lost or ended early.
func (m *Monitor) onPermit(c *Client, r permit.Request, t *term.Term, isUnordered bool) {
	void := func(p heldPermit) bool {
		return p.lease.processEnded || p.lease.mayOverlap || m.store.expiresEarly(p.term.Session()) ||
			!p.lease.node.Now().Before(term.ExpiresAt(p.term))
	}
	node := m.nodeRecord(c.Node)
	next := heldPermit{r, t, node.term(t.Name(), t.Token()), node.overtakes || isUnordered}
	if m.permits = slices.DeleteFunc(m.permits, void); void(next) {
		return
	}
	valid, limit := 1, m.limitFor(next)
	for _, other := range m.permits {
		switch {
		case other.Name != r.Name:
		case r.Kind == permit.Slot:
			if valid++; valid > limit || other.term.Name() == t.Name() {
				m.violateOn(c.Node, WithinLimit, "%s is permit %d of %d, beside %s", describeTerm(t), valid, limit, describeTerm(other.term))
			}
		case r.Kind == permit.Write || other.Kind == permit.Write:
			m.violateOn(c.Node, WriterAlone, "gets the %s lock of %q while %s has a valid %s lock", r.Kind, r.Name, other.lease.node, other.Kind)
		}
	}
	m.permits = append(m.permits, next)
}
