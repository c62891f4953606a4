package sim

import (
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/session"
)

// joins is the part of [namesContract] that checks in which order the elections and locks of one client get their names (R35).
type joins struct {
	waiting []*claim // in the order of arrival
	changed bool
}

func (o *claim) overlaps(other *claim) bool {
	return o != other && slices.ContainsFunc(o.states, func(n *nameState) bool { return slices.Contains(other.states, n) })
}

func (o *claim) inUse() bool {
	return slices.ContainsFunc(o.states, func(n *nameState) bool { return n.owner != nil })
}

// mayGiveWay reports whether the claim has waited so long for several names that later ones may pass it.
func (o *claim) mayGiveWay(s *step) bool {
	return len(o.states) > 1 && s.now.Sub(o.since) >= s.monitor.cluster.Params.RenewInterval-timerRounding
}

func (j *joins) add(s *step, o *claim) {
	j.remove(o.Owner)
	_, refused := s.sentTo(o.replyTo).(*session.InUseError)
	s.wantAction(ServedInOrder, refused, !o.Wait && (o.inUse() || slices.ContainsFunc(j.waiting, o.overlaps)), "refuse the names of", o.Owner.String())
	if !refused {
		j.waiting = append(j.waiting, o)
	}
}

func (j *joins) remove(owner actor.Ref) {
	j.waiting, j.changed = slices.DeleteFunc(j.waiting, func(o *claim) bool { return o.Owner == owner }), true
}

// grant handles the answer that gives a claim its names.
func (j *joins) grant(s *step, replyTo actor.Ref) {
	i := slices.IndexFunc(j.waiting, func(o *claim) bool { return o.replyTo == replyTo })
	if i < 0 {
		return
	}
	o := j.waiting[i]
	if o.inUse() || slices.ContainsFunc(j.waiting[:i], func(earlier *claim) bool { return o.overlaps(earlier) && !earlier.mayGiveWay(s) }) {
		s.violate(ServedInOrder, "gives %q to %s, but another election or lock has one of the names, or has asked before", o.Names, o.Owner)
	}
	for _, n := range o.states {
		n.owner = o
	}
	j.remove(o.Owner)
}

// checkWaiting checks that each claim that waits has a reason.
func (j *joins) checkWaiting(s *step) {
	if !j.changed {
		return
	}
	j.changed = false
	for i, o := range j.waiting {
		ahead := j.waiting[:i]
		if o.mayGiveWay(s) {
			ahead = j.waiting
		}
		if !o.inUse() && !slices.ContainsFunc(ahead, o.overlaps) {
			s.violate(NoNeedlessWait, "lets %s wait for %q, which no other election or lock of the client uses", o.Owner, o.Names)
		}
	}
}
