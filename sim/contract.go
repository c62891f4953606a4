package sim

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
)

// contract checks the promises of one actor, after each of its steps. It sees what goes in and what comes out, and none of the actor's fields.
// The contracts are in the files contract_*.go. The checks in monitor_*.go compare several actors, processes and the store.
type contract interface{ check(s *step) }

// step is a message that an actor has handled, and what it has done in response.
type step struct {
	monitor  *Monitor
	actor    *simActor
	now      actor.Instant // by the actor's clock
	received actor.Message // of a request, the message in it
	replyTo  actor.Ref     // nil unless it was a request
	sent     []sentMessage
	events   []observe.Event
	timers   []time.Duration // that the actor has set
}

type sentMessage struct {
	to  actor.Ref
	msg actor.Message // of a request, the message in it
}

// begin reuses s for the next step.
func (s *step) begin(a *simActor, msg actor.Message) {
	s.actor, s.sent, s.events, s.timers = a, s.sent[:0], s.events[:0], s.timers[:0]
	s.received, s.replyTo = unwrap(msg)
}

func (s *step) addSent(to actor.Ref, msg actor.Message) {
	msg, _ = unwrap(msg)
	s.sent = append(s.sent, sentMessage{to, msg})
}

func unwrap(msg actor.Message) (content actor.Message, replyTo actor.Ref) {
	if r, ok := msg.(*actor.Request); ok {
		return r.Message, r.ReplyTo()
	}
	return msg, nil
}

// end checks the contracts of the actor.
func (s *step) end() {
	s.now = s.actor.Now()
	for _, c := range s.actor.contracts {
		c.check(s)
	}
}

// violate reports a violation. The actor is the subject of the sentence.
func (s *step) violate(i Invariant, format string, args ...any) {
	s.monitor.violate(i, "%s %s", s.actor, fmt.Sprintf(format, args...))
}

// wantAction checks that the actor has done something if it must, and not otherwise.
func (s *step) wantAction(i Invariant, done, must bool, verb, object string) {
	switch {
	case must && !done:
		s.violate(i, "must %s %s now, but does not", verb, object)
	case done && !must:
		s.violate(i, "must not %s %s now, but does", verb, object)
	}
}

// wantTimer checks that the actor has set a timer of a duration from least to most in this step.
func (s *step) wantTimer(i Invariant, purpose string, least, most time.Duration) {
	if !slices.ContainsFunc(s.timers, func(d time.Duration) bool { return least <= d && d <= most }) {
		want := least.String()
		if most != least {
			want += " to " + most.String()
		}
		s.violate(i, "needs a timer of %s for %s, but sets %v", want, purpose, s.timers)
	}
}

// wantShown checks a field of the actor's snapshot.
func wantShown[T comparable](s *step, field string, got, want T) {
	if got != want {
		s.violate(TrueSnapshots, "has %s=%v in its snapshot, but its messages and events say %v", field, got, want)
	}
}

// wantLastErr checks the error in the actor's snapshot. The errors of users need not be comparable.
func wantLastErr(s *step, got, want error) {
	if !reflect.DeepEqual(got, want) { //deterministic:ignore the result does not depend on the order of maps
		s.violate(TrueSnapshots, "shows the last error %v, but its messages and events say %v", got, want)
	}
}

// firstSent returns the first message of a type that the actor has sent in this step.
func firstSent[M any](s *step) (msg M, ok bool) {
	for _, m := range s.sent {
		if msg, ok = m.msg.(M); ok {
			break
		}
	}
	return msg, ok
}

// sends reports whether the actor has sent a message of a type in this step.
func sends[M any](s *step) bool {
	_, ok := firstSent[M](s)
	return ok
}

// sentTo returns the last message that the actor has sent to a receiver in this step, or nil.
func (s *step) sentTo(to actor.Ref) (msg actor.Message) {
	for _, m := range s.sent {
		if m.to == to {
			msg = m.msg
		}
	}
	return msg
}

// emits reports whether the step has an event of a type.
func emits[E any](s *step) bool {
	return slices.ContainsFunc(s.events, func(e observe.Event) bool { _, ok := e.(E); return ok })
}

// wantEvent checks that the step has an event.
func (s *step) wantEvent(e observe.Event) {
	if !slices.ContainsFunc(s.events, func(got observe.Event) bool { return reflect.DeepEqual(got, e) }) { //deterministic:ignore the result does not depend on the order of maps
		s.violate(EventsTellHistory, "has the events %+v, want %T%+[2]v", s.events, e)
	}
}

// doubled returns MinBackoff, doubled n times, but at most a renew interval.
func (m *Monitor) doubled(n int) time.Duration {
	d, most := m.cluster.Params.MinBackoff, m.cluster.Params.RenewInterval
	for ; n > 0 && d < most; n-- {
		d *= 2
	}
	return min(d, most)
}

// withContracts gives contracts to an actor that has not handled a message yet.
func withContracts(ref actor.Ref, contracts ...contract) { ref.(*simActor).contracts = contracts }
