package memory_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/sim"
)

// testActor is the actor of NewActor in a simulated world.
type testActor struct {
	t     *testing.T
	world *sim.World
	model *memory.Model
	ref   actor.Ref
	inbox *inbox
}

// inbox records the messages that it receives, with the time.
type inbox struct {
	world *sim.World
	got   []actor.Message
	at    []time.Duration
}

func (b *inbox) Tell(msg actor.Message) {
	b.got = append(b.got, msg)
	b.at = append(b.at, time.Duration(b.world.Now()))
}

func (b *inbox) String() string { return "inbox" }

func newTestActor(t *testing.T, seed uint64) *testActor {
	world := sim.NewWorld(sim.Random(seed))
	model := memory.NewModel(memory.Config{Wall: wall})
	// The node's clock is a day ahead of the world's time, and 1% too fast.
	node := world.NewNode("store", 24*time.Hour, 1.01)
	return &testActor{t: t, world: world, model: model, ref: node.Spawn("store", memory.NewActor(model)), inbox: &inbox{world: world}}
}

func (a *testActor) call() backend.Call {
	return backend.Call{ID: uint64(len(a.inbox.got)) + 100, ReplyTo: a.inbox, Timeout: time.Second}
}

// send lets the actor handle a message, and returns the messages that it sent in response.
func (a *testActor) send(msg actor.Message) []actor.Message {
	a.t.Helper()
	before := len(a.inbox.got)
	a.ref.Tell(msg)
	a.world.RunFor(0)
	return a.inbox.got[before:]
}

func (a *testActor) open(lease time.Duration) string {
	a.t.Helper()
	c := a.call()
	answer := a.send(&backend.OpenRequest{Call: c, Lease: lease, Label: "me"})[0].(*backend.OpenAnswer)
	if answer.ID != c.ID || answer.Err != nil || answer.Grant.Remaining != lease {
		a.t.Fatalf("the answer to %d is %+v", c.ID, answer)
	}
	return answer.Grant.Session
}

func (a *testActor) acquire(session string, names ...string) []backend.Outcome {
	a.t.Helper()
	c := a.call()
	answer := a.send(&backend.AcquireRequest{Call: c, Session: session, Names: names})[0].(*backend.AcquireAnswer)
	if answer.ID != c.ID || answer.Err != nil {
		a.t.Fatalf("the answer to %d is %+v", c.ID, answer)
	}
	return answer.Outcomes
}

func TestActorAnswersWithinTheStep(t *testing.T) {
	a := newTestActor(t, 1)
	s := a.open(time.Minute)
	token := a.acquire(s, "x")[0].Token
	revision := a.send(&backend.RenewRequest{Call: a.call(), Session: s})[0].(*backend.RenewAnswer).Renewal.Revision
	for _, c := range []struct {
		request func(backend.Call) actor.Message
		answer  func(id uint64) actor.Message
	}{{
		func(c backend.Call) actor.Message { return &backend.RenewRequest{Call: c, Session: s} },
		func(id uint64) actor.Message {
			return &backend.RenewAnswer{ID: id, Renewal: backend.Renewal{
				Remaining: time.Minute, Revision: revision, Complete: true, Leases: []backend.Lease{{Name: "x", Token: token}}}}
		},
	}, {
		func(c backend.Call) actor.Message { return &backend.RenewRequest{Call: c, Session: "?"} },
		func(id uint64) actor.Message { return &backend.RenewAnswer{ID: id, Err: backend.ErrExpired} },
	}, {
		func(c backend.Call) actor.Message { return &backend.InspectRequest{Call: c, Names: []string{"x", "y"}} },
		func(id uint64) actor.Message {
			return &backend.InspectAnswer{ID: id, Holders: []backend.Holder{
				{Name: "x", Held: true, Session: s, Label: "me", Token: token, Remaining: time.Minute}, {Name: "y"}}}
		},
	}, {
		func(c backend.Call) actor.Message {
			return &backend.ReleaseRequest{Call: c, Session: s, Leases: []backend.Lease{{Name: "x", Token: token}}}
		},
		func(id uint64) actor.Message { return &backend.ReleaseAnswer{ID: id} },
	}, {
		func(c backend.Call) actor.Message { return &backend.InspectRequest{Call: c} },
		func(id uint64) actor.Message { return &backend.InspectAnswer{ID: id} },
	}, {
		func(c backend.Call) actor.Message { return &backend.CloseRequest{Call: c, Session: s} },
		func(id uint64) actor.Message { return &backend.CloseAnswer{ID: id} },
	}, {
		func(c backend.Call) actor.Message {
			return &backend.AcquireRequest{Call: c, Session: s, Names: []string{"x"}}
		},
		func(id uint64) actor.Message { return &backend.AcquireAnswer{ID: id, Err: backend.ErrExpired} },
	}} {
		call := a.call()
		request := c.request(call)
		got := a.send(request)
		if want := fmt.Sprintf("%+v", c.answer(call.ID)); len(got) != 1 || fmt.Sprintf("%+v", got[0]) != want {
			t.Errorf("the answer to %T is %+v, want %s", request, got[0], want)
		}
	}
}

// The actor refuses requests without a timeout, as Serve does. Otherwise a client could pass in the
// simulation and fail in production.
func TestActorNeedsATimeout(t *testing.T) {
	a := newTestActor(t, 1)
	s := a.open(time.Minute)
	token := a.acquire(s, "x")[0].Token
	c := backend.Call{ID: 9, ReplyTo: a.inbox}
	for _, request := range []actor.Message{
		&backend.OpenRequest{Call: c, Lease: time.Minute},
		&backend.RenewRequest{Call: c, Session: s},
		&backend.AcquireRequest{Call: c, Session: s, Names: []string{"y"}},
		&backend.ReleaseRequest{Call: c, Session: s, Leases: []backend.Lease{{Name: "x", Token: token}}},
		&backend.CloseRequest{Call: c, Session: s},
		&backend.InspectRequest{Call: c},
	} {
		var err error
		switch m := a.send(request)[0].(type) {
		case *backend.OpenAnswer:
			err = m.Err
		case *backend.RenewAnswer:
			err = m.Err
		case *backend.AcquireAnswer:
			err = m.Err
		case *backend.ReleaseAnswer:
			err = m.Err
		case *backend.CloseAnswer:
			err = m.Err
		case *backend.InspectAnswer:
			err = m.Err
		}
		var refused *backend.TimeoutError
		if !errors.As(err, &refused) {
			t.Errorf("the answer to %T has the error %v, want a TimeoutError", request, err)
		}
	}
	if all := a.model.Inspect(24*60*60*second, nil); len(all) != 1 || all[0].Name != "x" {
		t.Errorf("a refused request had an effect: the leases are %+v", all)
	}
}

// R3: ids have 128 bits, in hexadecimal digits.
func TestActorMakesUniqueIDs(t *testing.T) {
	a := newTestActor(t, 1)
	seen := map[string]bool{}
	for range 100 {
		id := a.open(time.Minute)
		if len(id) != 32 || seen[id[:8]] || seen[id[24:]] {
			t.Fatalf("the id %q is too short or repeats a part of an earlier one", id)
		}
		seen[id[:8]], seen[id[24:]] = true, true
	}
}

func TestActorReportsUnknownMessages(t *testing.T) {
	a := newTestActor(t, 1)
	var reported []string
	a.world.OnReport = func(_ actor.Ref, err error) { reported = append(reported, err.Error()) }
	a.send(backend.RenewRequest{}) // not a pointer
	if len(reported) != 1 || !strings.Contains(reported[0], "backend.RenewRequest") {
		t.Errorf("reported: %q", reported)
	}
}

// Notifications come after the answer to the request that caused them, and when a session expires by the
// actor's clock.
func TestActorNotifies(t *testing.T) {
	a := newTestActor(t, 1)
	early, late := a.open(10*time.Second), a.open(30*time.Second)
	token := a.acquire(early, "a")[0].Token
	notifications := &inbox{world: a.world}
	expect := func(want string) {
		t.Helper()
		var got []string
		for i, msg := range notifications.got {
			got = append(got, fmt.Sprintf("%v %v", msg.(*backend.Freed).Names, notifications.at[i].Round(time.Millisecond)))
		}
		if notifications.got, notifications.at = nil, nil; strings.Join(got, ", ") != want {
			t.Errorf("the notifications are %q, want %q", strings.Join(got, ", "), want)
		}
	}
	// The clock is 1% too fast, so expiry comes sooner in true time.
	a.send(&backend.WatchRequest{ReplyTo: notifications, Add: []string{"a", "b", "c"}})
	expect("[b c] 0s") // free when they were added
	a.acquire(late, "b", "c", "unwatched")
	a.send(&backend.ReleaseRequest{Call: a.call(), Session: early, Leases: []backend.Lease{{Name: "a", Token: token}}})
	expect("[a] 0s")
	a.acquire(early, "a")
	a.world.RunFor(9 * time.Second)
	expect("")
	a.send(&backend.RenewRequest{Call: a.call(), Session: early})
	a.world.RunFor(9 * time.Second)
	expect("")
	a.world.RunFor(2 * time.Second)
	expect("[a] 18.901s")
	a.send(&backend.WatchRequest{ReplyTo: notifications, Remove: []string{"a", "c"}})
	a.world.RunFor(20 * time.Second)
	expect("[b] 29.703s")
	hour, brief := a.open(time.Hour), a.open(10*time.Second)
	a.acquire(hour, "b")
	a.send(&backend.WatchRequest{ReplyTo: notifications, Add: []string{"a"}})
	expect("[a] 40s")
	a.acquire(brief, "a") // expires before the timer that was set for b
	a.world.RunFor(20 * time.Second)
	expect("[a] 49.901s")
	a.send(&backend.CloseRequest{Call: a.call(), Session: hour})
	expect("[b] 1m0s")
	a.send(&backend.WatchRequest{ReplyTo: notifications, Remove: []string{"a", "b"}})
	a.world.RunFor(2 * time.Hour)
	expect("")
}

// The actor also notices the expiry of an owner that has got the name from the queue.
func TestActorNotifiesOfExpiryAfterAHandover(t *testing.T) {
	a := newTestActor(t, 1)
	hour, brief := a.open(time.Hour), a.open(10*time.Second)
	token := a.acquire(hour, "a")[0].Token
	a.send(&backend.AcquireRequest{Call: a.call(), Session: brief, Names: []string{"a"}, Mode: backend.EachOrQueue})
	notifications := &inbox{world: a.world}
	a.send(&backend.WatchRequest{ReplyTo: notifications, Add: []string{"a"}})
	a.send(&backend.ReleaseRequest{Call: a.call(), Session: hour, Leases: []backend.Lease{{Name: "a", Token: token}}})
	a.world.RunFor(time.Minute)
	if len(notifications.at) != 1 || notifications.at[0] > 10*time.Second {
		t.Errorf("notifications at %v, want one when the second owner expires", notifications.at)
	}
}

// Two runs with the same seed have the same messages, including the session ids.
func TestActorIsDeterministic(t *testing.T) {
	run := func(seed uint64) (trace string) {
		a := newTestActor(t, seed)
		a.send(&backend.WatchRequest{ReplyTo: a.inbox, Add: []string{"a", "c", "e", "g"}})
		for i := range 20 {
			s := a.open(time.Duration(i+1) * 100 * time.Millisecond)
			a.acquire(s, "a", "b", "c", "d", "e", "f", "g")
			a.world.RunFor(250 * time.Millisecond)
			if i%3 == 0 {
				a.send(&backend.CloseRequest{Call: a.call(), Session: s})
			}
		}
		for i, msg := range a.inbox.got {
			trace += fmt.Sprintf("%v %T %+v\n", a.inbox.at[i], msg, msg)
		}
		return trace
	}
	first := run(1)
	for range 5 {
		if again := run(1); again != first {
			t.Fatalf("two runs with the same seed differ:\n%s\n%s", first, again)
		}
	}
	if run(2) == first {
		t.Error("a run with another seed has the same session ids")
	}
}

// A waiting session is told at once that it has got a name, if the owner closes or a rival finds it expired.
func TestActorAnnouncesHandovers(t *testing.T) {
	for _, expired := range []bool{false, true} {
		a := newTestActor(t, 1)
		owner, waiter := a.open(time.Second), a.open(time.Hour)
		a.acquire(owner, "a")
		a.send(&backend.AcquireRequest{Call: a.call(), Session: waiter, Names: []string{"a"}, Mode: backend.EachOrQueue})
		a.send(&backend.WatchRequest{ReplyTo: a.inbox, Session: waiter, Add: []string{"a"}})
		var request actor.Message = &backend.CloseRequest{Call: a.call(), Session: owner}
		if expired {
			a.world.RunFor(time.Minute)
			request = &backend.AcquireRequest{Call: a.call(), Session: a.open(time.Hour), Names: []string{"a"}}
		}
		if got := a.send(request); len(got) != 2 {
			t.Errorf("after %T, got %+v, want the answer and a notification", request, got)
		}
	}
}
