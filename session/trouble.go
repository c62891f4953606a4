package session

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// Failures are the calls of one operation that have failed in a row.
type Failures struct {
	Err         error         // of the last one; nil if that has succeeded
	First, Last actor.Instant // when they failed
}

// Lasting returns Err if the calls have been failing for a lease or longer, and otherwise nil.
func (f Failures) Lasting(now actor.Instant, p Params) error {
	if f.isOld(now, p) || f.Last.Sub(f.First) < p.Lease {
		return nil
	}
	return f.Err
}

// isOld reports whether the client has stopped trying. No success may ever follow then.
func (f Failures) isOld(now actor.Instant, p Params) bool { return now.Sub(f.Last) > 2*p.Lease }

// callFailed reports a failed call. The caller publishes the snapshot.
func (c *common) callFailed(ctx actor.Context, f *Failures, op observe.Operation, err error) {
	now := ctx.Now()
	if f.Err == nil || f.isOld(now, c.Params) {
		f.First = now
	}
	f.Err, f.Last = err, now
	c.Sink(observe.CallFailed{Operation: op, Err: err})
}

func (c *common) callSucceeded(f *Failures, op observe.Operation) {
	if f.Err != nil {
		*f = Failures{}
		c.publish()
		c.Sink(observe.CallsResumed{Operation: op})
	}
}

// predecessor is the holder that a candidate has last seen. It is zero if there is none.
type predecessor struct {
	label   string
	expires actor.Instant // at the earliest, unless it renews its session
	late    bool          // it had missed a renewal, if its lease is as long as ours
}

// sawHolder records the holder that an attempt for one name has met.
func (n *nameTable) sawHolder(o *owner, sentAt actor.Instant, holders []backend.Holder) {
	if len(o.names) == 1 && len(holders) == 1 && holders[0].Remaining > 0 {
		h := holders[0]
		o.predecessor = predecessor{h.Label, sentAt.Add(h.Remaining), h.Remaining < n.common.granted-n.interval*3/2}
	}
}

// notified is called when the store says that the owner's name was freed. The holder may have renewed
// and then released it, so an expiry is assumed only if the holder was late.
func (o *owner) notified() {
	if !o.predecessor.late {
		o.predecessor = predecessor{}
	}
}

// reportExpiry reports a win that has probably needed the expiry of the holder.
func (n *nameTable) reportExpiry(ctx actor.Context, o *owner) {
	if p := o.predecessor; p.expires != 0 && ctx.Now() >= p.expires {
		n.Sink(observe.HolderExpired{Name: o.names[0], Holder: p.label})
	}
}

// Disowned is a request that says that the store has refused a write of Term, for the Reason
// [term.TakenOver] or [term.SessionExpired]. The answer is [Done], when the term has ended.
type Disowned struct {
	Term   *term.Term
	Reason term.Reason
}

// termLost ends a term as the next renewal would.
func (s *session) termLost(ctx actor.Context, m Disowned) {
	switch h := s.names.held[m.Term.Name()]; {
	case h == nil || h.term != m.Term:
	case m.Reason == term.SessionExpired:
		s.lost(ctx, expired, term.SessionExpired)
	default:
		delete(s.names.held, m.Term.Name())
		s.names.leasesMayHaveChanged()
		s.names.publishLeases()
		s.names.takenOver(ctx, h)
	}
}
