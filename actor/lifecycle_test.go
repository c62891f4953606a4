package actor_test

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/simba-go/simba/actor"
)

func TestExitedComesAfterTheChildsMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSystem(t)
		var child actor.Ref
		parent := &recorder{}
		parent.do = func(ctx actor.Context, msg actor.Message) {
			if msg == (actor.Started{}) {
				self := ctx.Self()
				child = ctx.Spawn("child", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
					ctx.Send(self, fmt.Sprintf("the child received %v", msg))
				}))
				ctx.Send(child, 1)
			}
		}
		s.Spawn("parent", parent)
		synctest.Wait()
		s.Stop(child)
		synctest.Wait()
		equal(t, "the parent received", parent.received, messages(
			actor.Started{}, "the child received {}", "the child received 1", "the child received {}",
			actor.Exited{Ref: child}))
	})
}

// When an actor receives Exited, the dead letters and the panic of the ended actor have been
// reported. The hooks are slow here, so that an Exited that is sent too early would be handled
// before they return.
func TestExitedComesAfterDeadLettersAndReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s *actor.System
		reported, exited := false, false
		s = actor.NewSystem(
			actor.WithDeadLetters(func(actor.Ref, actor.Message) { time.Sleep(time.Second) }),
			actor.WithErrors(func(error) { time.Sleep(time.Second); reported = true }))
		s.Spawn("parent", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
			switch msg.(type) {
			case actor.Started:
				child := ctx.Spawn("child", actor.BehaviorFunc(func(actor.Context, actor.Message) {
					time.Sleep(time.Second) // until the mailbox is full
					panic("boom")
				}))
				for i := range 3 {
					ctx.Send(child, i)
				}
			case actor.Exited:
				exited = true
				if letters := s.DeadLetters(); letters != 3 || !reported {
					t.Errorf("when Exited came there were %d dead letters of 3, and the panic was reported: %t", letters, reported)
				}
			}
		}))
		sleep(time.Minute)
		if err := s.Shutdown(t.Context()); err != nil || !exited {
			t.Errorf("Shutdown: %v; Exited came: %t", err, exited)
		}
	})
}

func TestParentAndChildAreIndependent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSystem(t)
		j := &recorder{}
		var child actor.Ref
		parent := s.Spawn("parent", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
			if msg == (actor.Started{}) {
				child = ctx.Spawn("child", j)
			}
		}))
		s.Stop(parent)
		synctest.Wait()
		child.Tell("orphan")
		s.shutdown()
		equal(t, "the child received", j.received, messages(actor.Started{}, "orphan", actor.Stopping{}))
		equal(t, "dead letters", s.deadLetters(), messages(actor.Exited{Ref: child}))
	})
}

func TestGoAnswersUnlessNil(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSystem(t)
		j := &recorder{do: func(ctx actor.Context, msg actor.Message) {
			if msg == (actor.Started{}) {
				ctx.Go(func(context.Context) actor.Message { time.Sleep(2 * time.Second); return "slow" })
				ctx.Go(func(context.Context) actor.Message { time.Sleep(time.Second); return "quick" })
				ctx.Go(func(context.Context) actor.Message { return nil })
			}
		}}
		s.Spawn("worker", j)
		sleep(time.Minute)
		equal(t, "received", j.received, messages(actor.Started{}, "quick", "slow"))
	})
}

// Work runs on the actor's own goroutine. If a message arrives meanwhile, another goroutine continues with the actor.
func TestActorReceivesDuringItsWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSystem(t)
		other := &recorder{}
		otherRef := s.Spawn("other", other)
		busy := make(gate)
		j := &recorder{do: func(ctx actor.Context, msg actor.Message) {
			if msg == "work" {
				ctx.Go(func(context.Context) actor.Message {
					<-busy
					return actor.Reply{To: otherRef, Message: "done"}
				})
			}
		}}
		ref := s.Spawn("worker", j)
		synctest.Wait()
		goroutines := goroutinesInBubble(t)
		ref.Tell("work")
		synctest.Wait()
		if n := goroutinesInBubble(t); n != goroutines {
			t.Errorf("the work has started %d goroutines", n-goroutines)
		}
		ref.Tell(1)
		ref.Tell(2)
		synctest.Wait()
		equal(t, "received", j.received, messages(actor.Started{}, "work", 1, 2))
		close(busy)
		synctest.Wait()
		ref.Tell(3)
		s.shutdown()
		equal(t, "received", j.received, messages(actor.Started{}, "work", 1, 2, 3, actor.Stopping{}))
		equal(t, "the other actor received", other.received, messages(actor.Started{}, "done", actor.Stopping{}))
	})
}

func TestGoEndsWithItsActor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSystem(t)
		start := time.Now()
		work := func(ctx context.Context) actor.Message {
			<-ctx.Done()
			ended := time.Since(start)
			time.Sleep(time.Second)
			return ended
		}
		j := &recorder{do: func(ctx actor.Context, msg actor.Message) {
			if msg == (actor.Started{}) || msg == (actor.Stopping{}) {
				ctx.Go(work)
				time.Sleep(time.Second)
			}
		}}
		ref := s.Spawn("worker", j)
		sleep(time.Minute)
		s.Stop(ref)
		s.shutdown() // waits for the work
		equal(t, "received", j.received, messages(actor.Started{}, actor.Stopping{}))
		end := time.Minute + time.Second // of Stopping
		equal(t, "dead letters", s.deadLetters(), messages(end, end))
		if got := time.Since(start); got != end+time.Second {
			t.Errorf("Shutdown waited until %v, want %v", got, end+time.Second)
		}
	})
}

// A Context must not be used after its actor has ended. If it is, the call has no effect.
func TestGoAfterTheEndDoesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSystem(t)
		var kept actor.Context
		s.Spawn("careless", actor.BehaviorFunc(func(ctx actor.Context, _ actor.Message) { kept = ctx }))
		s.shutdown()
		kept.Go(func(context.Context) actor.Message { t.Error("the work ran"); return 1 })
		synctest.Wait()
		s.shutdown()
	})
}

// leakyActor starts a timer of an hour with a message that the test wants to see freed.
type leakyActor struct{ timed *[1 << 10]byte }

func (h *leakyActor) Receive(ctx actor.Context, msg actor.Message) {
	if msg == (actor.Started{}) {
		ctx.After(time.Hour, h.timed)
	}
}

// awaitFreed runs the garbage collector until freed returns true.
func awaitFreed(t *testing.T, freed func() bool) {
	t.Helper()
	for range 100 {
		runtime.GC()
		if freed() {
			return
		}
	}
	t.Error("it was not freed")
}

// The state of an actor that has ended is freed, even if its address is still in use, and even if
// it had started a long timer.
func TestEndedActorsAreFreed(t *testing.T) {
	s := newSystem(t)
	h := &leakyActor{new([1 << 10]byte)}
	behavior, timed := weak.Make(h), weak.Make(h.timed)
	ref := s.Spawn("holder", h)
	s.shutdown()
	awaitFreed(t, func() bool { return behavior.Value() == nil && timed.Value() == nil })
	runtime.KeepAlive(ref)
}

// A long timer keeps neither an ended actor nor its system in memory.
func TestTimersDoNotKeepEndedActors(t *testing.T) {
	clock := new(manualClock)
	freed := weak.Make(clock)
	s := actor.NewSystem(actor.WithClock(clock))
	s.Spawn("holder", &leakyActor{})
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitFreed(t, func() bool { return freed.Value() == nil })
}

// manualClock is a clock to which a test can have a weak pointer.
type manualClock struct{ now actor.Instant }

func (c *manualClock) Now() actor.Instant { return c.now }
