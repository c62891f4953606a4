package sim_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/actor"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
	"github.com/simba-go/simba/sim"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// recorder is an actor that records the messages that it receives, with the time.
type recorder struct{ got []string }

func (r *recorder) Receive(ctx actor.Context, msg actor.Message) {
	r.got = append(r.got, fmt.Sprintf("%v@%v", msg, time.Duration(ctx.Now())))
}

func (r *recorder) want(t *testing.T, want ...string) {
	t.Helper()
	if !slices.Equal(r.got, want) {
		t.Errorf("received %q, want %q", r.got, want)
	}
}

// onStart returns a behaviour that calls f when it starts, and passes all other messages to
// r.
func onStart(r *recorder, f func(ctx actor.Context)) actor.Behavior {
	return actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		if _, ok := msg.(actor.Started); ok {
			f(ctx)
			return
		}
		r.Receive(ctx, msg)
	})
}

func TestTimers(t *testing.T) {
	w := sim.NewWorld(sim.Random(1))
	n := w.NewNode("n", 0, 1)
	var r recorder
	n.Spawn("a", onStart(&r, func(ctx actor.Context) {
		ctx.After(2*time.Second, "two")
		stopped := ctx.After(time.Second, "one")
		ctx.Send(ctx.Self(), "message")
		ctx.After(-time.Second, "at once")
		if !stopped.Stop() || stopped.Stop() {
			t.Error("Stop returns a wrong result")
		}
		ctx.After(0, "never").Stop()
	}))
	w.RunFor(time.Minute)
	r.want(t, "message@0s", "at once@0s", "two@2s")
	if w.Now() != actor.Instant(time.Minute) {
		t.Errorf("it is %v, want 1m", time.Duration(w.Now()))
	}
}

// TestPause: a paused node receives nothing. After the pause it receives everything in
// order, before later messages.
func TestPause(t *testing.T) {
	w := sim.NewWorld(sim.Random(1))
	n := w.NewNode("n", 0, 1)
	var r recorder
	a := n.Spawn("a", onStart(&r, func(ctx actor.Context) {
		ctx.After(2*time.Second, "timer")
		ctx.After(9*time.Second, "late timer")
	}))
	w.RunFor(time.Second)
	n.Pause()
	w.In(0, func() { a.Tell("first") })
	w.In(3*time.Second, func() { a.Tell("second") })
	// The third message is due at the same instant as the end of the pause.
	w.In(4*time.Second, func() { n.Resume() })
	w.In(4*time.Second, func() { a.Tell("third") })
	w.RunFor(time.Minute)
	r.want(t, "first@5s", "timer@5s", "second@5s", "third@5s", "late timer@9s")
}

// TestLag: an actor handles its messages in the order of arrival, for any lag, and also
// after a pause.
func TestLag(t *testing.T) {
	w := sim.NewWorld(sim.Random(1))
	n := w.NewNode("n", 0, 1)
	w.Lag = func(actor.Ref) time.Duration { return time.Duration(w.Choose("lag", 1000)) }
	var arrived, got []int
	a := n.Spawn("a", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		if i, ok := msg.(int); ok {
			got = append(got, i)
		} else {
			ctx.After(500, -1)
		}
	}))
	w.OnSend(func(_, _ actor.Ref, msg actor.Message) { arrived = append(arrived, msg.(int)) })
	for i := range 1000 {
		w.At(actor.Instant(i), func() {
			if i%2 == 0 {
				arrived = append(arrived, i)
				a.Tell(i)
				return
			}
			n.Spawn("b", onStart(&recorder{}, func(ctx actor.Context) { ctx.Send(a, i) }))
		})
	}
	w.At(300, n.Pause)
	w.At(5000, n.Resume)
	w.RunFor(time.Second)
	if i := slices.Index(got, -1); i < 0 {
		t.Error("the timer did not fire")
	} else {
		got = slices.Delete(got, i, i+1)
	}
	if len(got) != 1000 || slices.IsSorted(got) || !slices.Equal(got, arrived) {
		t.Errorf("received %v\nin another order than they arrived: %v", got, arrived)
	}
}

// TestPanicIsContained: a panic ends only the actor that panics. It is reported, the parent
// gets a message, and so do the callers.
func TestPanicIsContained(t *testing.T) {
	w := sim.NewWorld(sim.Random(1))
	n := w.NewNode("n", 0, 1)
	var reported error
	w.OnReport = func(_ actor.Ref, err error) { reported = err }
	var parent, reply recorder
	boom := errors.New("boom")
	var child actor.Ref
	stopping := false
	n.Spawn("parent", onStart(&parent, func(ctx actor.Context) {
		child = ctx.Spawn("child", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
			switch msg.(type) {
			case *actor.Request:
				ctx.After(time.Second, "a timer ends with its actor")
				panic(boom)
			case actor.Stopping:
				stopping = true
			}
		}))
	}))
	w.RunFor(0)
	answers := n.Spawn("reply", onStart(&reply, func(actor.Context) {}))
	child.Tell(actor.NewRequest("the cause", answers))
	child.Tell(actor.NewRequest("too late", answers))
	w.RunFor(time.Minute)
	var p *actor.PanicError
	if !errors.As(reported, &p) || !errors.Is(reported, boom) || p.Where != "n/child" || !strings.Contains(string(p.Stack), "TestPanicIsContained") {
		t.Errorf("reported %v, want the panic with its stack", reported)
	}
	if len(parent.got) != 1 || !strings.Contains(parent.got[0], "boom") {
		t.Errorf("the parent received %v, want Exited", parent.got)
	}
	if len(reply.got) != 2 || !strings.Contains(reply.got[0], "{request(string) n/child}") {
		t.Errorf("the caller received %v, want two Unanswered", reply.got)
	}
	if stopping || w.DeadLetters() != 1 {
		t.Errorf("stopping %v, %d dead letters, want false and 1", stopping, w.DeadLetters())
	}
}

func TestStop(t *testing.T) {
	w := sim.NewWorld(sim.Random(1))
	n := w.NewNode("n", 0, 1)
	var parent, self recorder
	var child actor.Ref
	n.Spawn("parent", onStart(&parent, func(ctx actor.Context) {
		child = ctx.Spawn("child", onStart(&self, func(actor.Context) {}))
	}))
	w.RunFor(0)
	w.NewNode("other", 0, 1).Stop(child) // child is not an actor of this node
	n.Stop(&sim.Reply{})                 // this is not an actor
	w.RunFor(time.Second)
	child.Tell("before")
	n.Stop(child)
	child.Tell("after")
	w.RunFor(time.Second)
	self.want(t, "before@1s", "{}@1s") // the {} is actor.Stopping
	if len(parent.got) != 1 || w.DeadLetters() != 1 {
		t.Errorf("the parent received %v, %d dead letters", parent.got, w.DeadLetters())
	}
}

// TestGo: work runs immediately, and a panic becomes its answer.
func TestGo(t *testing.T) {
	w := sim.NewWorld(sim.Random(1))
	var r recorder
	w.NewNode("n", 0, 1).Spawn("a", onStart(&r, func(ctx actor.Context) {
		ctx.Go(func(ctx2 context.Context) actor.Message { return "answer" })
		ctx.Go(func(ctx2 context.Context) actor.Message { return nil })
		ctx.Go(func(ctx2 context.Context) actor.Message { panic("boom") })
		ctx.Send(ctx.Self(), "message")
	}))
	w.RunFor(time.Second)
	r.want(t, "answer@0s", "actor: n/a panicked: boom@0s", "message@0s")
}

// TestCrash: a crash ends all actors of a node, and new actors can start on it.
func TestCrash(t *testing.T) {
	w := sim.NewWorld(sim.Random(1))
	n := w.NewNode("n", 0, 1)
	var before, after, reply recorder
	a := n.Spawn("a", onStart(&before, func(ctx actor.Context) { ctx.After(time.Second, "timer") }))
	other := w.NewNode("m", 0, 1).Spawn("reply", onStart(&reply, func(actor.Context) {}))
	w.RunFor(0)
	n.Pause()
	a.Tell("waits")
	w.RunFor(0)
	n.Crash()
	n.Spawn("a", &after)
	a.Tell(actor.NewRequest("lost", other))
	w.RunFor(time.Minute)
	before.want(t)
	after.want(t, "{}@0s")
	reply.want(t) // a crashed process does not answer
}

// TestFail: the report of a bug stops the simulation.
func TestFail(t *testing.T) {
	w := sim.NewWorld(sim.Random(1))
	bug := errors.New("a bug")
	var r recorder
	a := w.NewNode("n", 0, 1).Spawn("a", onStart(&r, func(ctx actor.Context) { ctx.After(time.Second, "x"); ctx.Report(bug) }))
	w.RunFor(time.Minute)
	if !errors.Is(w.Err(), bug) || !strings.Contains(w.Err().Error(), "n/a") {
		t.Errorf("the error is %v", w.Err())
	}
	a.Tell("y")
	if w.Step() || w.RunUntil(time.Second, func() bool { return false }) {
		t.Error("the simulation goes on after a failure")
	}
	r.want(t)
}

// TestAddress: an address stays the same when another actor takes it over.
func TestAddress(t *testing.T) {
	w := sim.NewWorld(sim.Random(1))
	net := w.NewNet()
	n, m := w.NewNode("n", 0, 1), w.NewNode("m", 0, 1)
	var first, second recorder
	var a sim.Address
	a.Bind(m.Spawn("first", onStart(&first, func(actor.Context) {})))
	b := n.Spawn("b", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		if s, ok := msg.(string); ok {
			ctx.Send(&a, s)
		}
	}))
	b.Tell("one")
	w.RunFor(0)
	m.Crash()
	a.Bind(m.Spawn("second", onStart(&second, func(actor.Context) {})))
	b.Tell("two")
	w.RunFor(0)
	net.Cut(n, m) // messages to an address use the network as well
	b.Tell("three")
	w.RunFor(0)
	first.want(t, "one@0s")
	second.want(t, "two@0s")
}

// TestTrace: the trace has a readable line for each message.
func TestTrace(t *testing.T) {
	c := sim.NewCluster(sim.Random(1), params)
	var trace bytes.Buffer
	c.WriteStepsTo(&trace)
	c.NewClient("a", 0, 1).Elect("job", sim.UserCode{Callback: sim.InstantCallback})
	c.RunFor(time.Second)
	for _, want := range []string{
		"0 store/server open #1 lease 15s\n",
		" for 15s\n",
		"0 a/election job won, candidacy 1: job=1\n",
		"0 a/host of job run OnElected job=1\n",
	} {
		if !strings.Contains(trace.String(), want) {
			t.Errorf("the trace does not contain %q:\n%s", want, &trace)
		}
	}
}

// TestOrderAtOneInstant: events at the same instant run in the order in which they were
// scheduled.
func TestOrderAtOneInstant(t *testing.T) {
	w := sim.NewWorld(sim.Random(1))
	n := w.NewNode("n", 0, 1)
	var r recorder
	a := n.Spawn("a", onStart(&r, func(ctx actor.Context) { ctx.After(time.Second, "timer") }))
	call := func(msg string) func() { return func() { a.Tell(msg) } }
	w.RunFor(0)
	w.In(time.Second, call("a call")) // its message is scheduled at that instant, after all others
	n.Spawn("b", onStart(&recorder{}, func(ctx actor.Context) {
		ctx.After(time.Second, "its own")
		ctx.Send(a, "at once")
	}))
	w.RunFor(0)
	w.In(time.Second, func() { r.got = append(r.got, "another call") })
	w.At(-1, func() { r.got = append(r.got, "overdue") })
	w.RunFor(time.Minute)
	r.want(t, "at once@0s", "overdue", "timer@1s", "another call", "a call@1s")
}

// TestTimerStoppedLate: stopping a timer that has fired has no effect on other events,
// although the world reuses the events of messages.
func TestTimerStoppedLate(t *testing.T) {
	w := sim.NewWorld(sim.Random(1))
	n := w.NewNode("n", 0, 1)
	const messages = 100
	var timers []actor.Timer
	got := 0
	a := n.Spawn("a", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		switch msg {
		case "message":
			for _, timer := range timers {
				if timer.Stop() {
					t.Fatal("Stop returns true for a timer that has fired")
				}
			}
			got++
		case "timer":
		default:
			for i := range 10 {
				timers = append(timers, ctx.After(time.Duration(i), "timer"))
			}
		}
	}))
	w.RunFor(time.Second)
	for i := range messages {
		a.Tell("message")
		if i%3 == 0 {
			w.RunFor(0)
		}
	}
	w.RunFor(time.Second)
	if got != messages {
		t.Errorf("%d messages of %d arrived", got, messages)
	}
}

// TestTimerStoppedWhileHeld: a timer that was stopped during a pause does not fire.
func TestTimerStoppedWhileHeld(t *testing.T) {
	w := sim.NewWorld(sim.Random(1))
	n := w.NewNode("n", 0, 1)
	var r recorder
	var timer actor.Timer
	n.Spawn("a", onStart(&r, func(ctx actor.Context) {
		timer = ctx.After(2*time.Second, "stopped")
		ctx.After(3*time.Second, "held")
	}))
	w.RunFor(time.Second)
	n.Pause()
	w.RunFor(4 * time.Second)
	if !timer.Stop() {
		t.Error("Stop returns false for a timer that has not fired")
	}
	n.Resume()
	w.RunFor(time.Second)
	r.want(t, "held@5s")
}

// TestRun: RunUntil ends as soon as its condition is true, and RunFor at the given instant,
// after all events of that instant.
func TestRun(t *testing.T) {
	w := sim.NewWorld(sim.Random(1))
	var r recorder
	w.NewNode("n", 0, 1).Spawn("a", onStart(&r, func(ctx actor.Context) {
		for i := range 5 {
			ctx.After(time.Duration(i+1)*time.Second, i)
		}
	}))
	if !w.RunUntil(time.Minute, func() bool { return len(r.got) == 2 }) || w.Now() != actor.Instant(2*time.Second) {
		t.Errorf("RunUntil ended at %v, want 2s", time.Duration(w.Now()))
	}
	w.RunFor(time.Second)
	r.want(t, "0@1s", "1@2s", "2@3s")
	if w.RunUntil(time.Second, func() bool { return false }) || w.Now() != actor.Instant(4*time.Second) {
		t.Errorf("RunUntil without its condition ended at %v, want 4s", time.Duration(w.Now()))
	}
	if steps := w.Steps(); steps != 5 {
		t.Errorf("%d steps, want 5: a start and four timers", steps)
	}
	for w.Step() {
	}
	if w.RunFor(time.Hour); w.Now() != actor.Instant(5*time.Second+time.Hour) || w.Step() {
		t.Errorf("RunFor without events ended at %v", time.Duration(w.Now()))
	}
}

func TestUrgentMessagesOvertake(t *testing.T) {
	w := sim.NewWorld(sim.NoFaults())
	lags := []time.Duration{time.Second, time.Minute, 0, 2 * time.Second, 0, 0}
	w.Lag = func(actor.Ref) (lag time.Duration) { lag, lags = lags[0], lags[1:]; return lag }
	w.Urgent = func(msg actor.Message) bool { _, ok := msg.(int); return ok }
	var got []actor.Message
	a := w.NewNode("n", 0, 1).Spawn("a", actor.BehaviorFunc(func(_ actor.Context, msg actor.Message) { got = append(got, msg) }))
	for _, msg := range []actor.Message{"slow", 1, 2, 3, "last"} {
		a.Tell(msg)
	}
	w.RunFor(time.Hour)
	if want := []actor.Message{actor.Started{}, 1, 2, 3, "slow", "last"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
