package session_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

// joiner is an owner and the caller of its Join.
type joiner struct {
	fakeOwner
	answers []actor.Message
}

func (j *joiner) Tell(answer actor.Message) { j.answers = append(j.answers, answer) }

// waitFor joins names for a new owner that waits for its turn.
func (h *harness) waitFor(names ...string) *joiner {
	j := &joiner{}
	j.harness, j.names = h, names
	h.tell(actor.NewRequest(session.Join{Names: names, Owner: &j.fakeOwner, Wait: true}, j))
	return j
}

func (j *joiner) leave() { j.harness.tell(session.Leave{Name: j.names[0], Owner: &j.fakeOwner}) }

// R35: owners get a name one after the other, in the order of their requests, and several names at once.
func TestJoinInTurn(t *testing.T) {
	h := newOpenHarness(t)
	owners := map[string]*joiner{}
	check := func(step string, want ...string) {
		t.Helper()
		var granted []string
		for _, name := range []string{"first", "second", "set", "third", "other"} {
			if o := owners[name]; o != nil && len(o.answers) == 1 && o.answers[0] == (session.Done{}) {
				granted = append(granted, name)
			}
		}
		if fmt.Sprint(granted) != fmt.Sprint(want) {
			t.Errorf("%s: granted %v, want %v", step, granted, want)
		}
	}
	owners["first"] = h.waitFor("a")
	owners["second"] = h.waitFor("a")
	owners["set"] = h.waitFor("b", "a")
	owners["third"] = h.waitFor("a")
	owners["other"] = h.waitFor("b") // waits behind the set, although b has no owner
	check("at the start", "first")
	if _, ok := h.ask(session.Join{Names: []string{"b"}, Owner: &fakeOwner{}}).Answer.(*session.InUseError); !ok {
		t.Error("a Join without Wait has overtaken the queue")
	}
	owners["first"].leave()
	check("after the first has left", "first", "second")
	owners["second"].leave()
	check("after the second has left", "first", "second", "set")
	owners["third"].leave() // it still waits
	owners["set"].leave()
	check("after the set has left", "first", "second", "set", "other")
	h.join("a")
}

// A request that is cancelled lets the next one pass, and Close answers those that wait.
func TestJoinCancelled(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("a")
	set, single := h.waitFor("a", "b"), h.waitFor("b")
	if answer, ok := h.ask(session.Join{Names: set.names, Owner: &set.fakeOwner}).Answer.(*session.InUseError); !ok || answer.Name != "a" {
		t.Errorf("the second Join is answered with %v", answer)
	}
	if len(set.answers) != 0 || len(single.answers) != 1 {
		t.Errorf("answers: %v and %v", set.answers, single.answers)
	}
	waiting := h.waitFor("a")
	h.tell(actor.NewRequest(session.Close{}, discard{}))
	if len(waiting.answers) != 1 || waiting.answers[0].(error).Error() != (&session.ClosedError{}).Error() {
		t.Errorf("answers after Close: %v", waiting.answers)
	}
	o.contend(1)
	wantNone[*backend.AcquireRequest](h)
}

// A request for several names blocks a free one for an interval, then twice as long each time, up to eight intervals.
func TestJoinGivesWay(t *testing.T) {
	h := newOpenHarness(t)
	h.join("a")
	set := h.waitFor("a", "b")
	check(t, "NotWon messages", len(received[session.NotWon](&set.fakeOwner)), 1)
	for _, intervals := range []time.Duration{1, 2, 4, 8, 8} {
		single := h.waitFor("b")
		h.runAndRenew(intervals*params.RenewInterval - 1)
		check(t, "answers while the name is blocked", len(single.answers), 0)
		h.RunFor(1)
		check(t, "answers afterwards", len(single.answers), 1)
		single.leave()
	}
}

// R35: a request for several names waits until each has no owner and no earlier request.
func TestJoinWaitsForAllNames(t *testing.T) {
	h := newOpenHarness(t)
	a, b, d := h.waitFor("a"), h.waitFor("b"), h.waitFor("d")
	first, second := h.waitFor("a", "b", "c"), h.waitFor("c", "d")
	a.leave()
	d.leave()
	d.leave() // has no effect any more
	check(t, "answers", len(first.answers)+len(second.answers), 0)
	b.leave()
	check(t, "answers to the first", len(first.answers), 1)
}

// R35: a request for one name keeps its place however long it waits, and leaves no entry.
func TestJoinKeepsItsPlace(t *testing.T) {
	h := newOpenHarness(t)
	owner, first := h.waitFor("a"), h.waitFor("a")
	h.RunFor(time.Second)
	second := h.waitFor("a")
	h.runTo(0, params.RenewInterval)
	owner.leave()
	check(t, "answers to the first", len(first.answers), 1)
	first.leave()
	second.leave()
	check(t, "entries", h.inspector.Footprint(), 0)
}
