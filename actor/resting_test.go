package actor_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
)

func TestRestingActorsAndTheirChildrenHaveNoGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		system := actor.NewSystem(actor.WithClock(actor.NewGoClock()))
		var expected sync.WaitGroup // the timer and the end of each child
		child := actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
			if msg == (actor.Started{}) {
				ctx.After(time.Second, "wake")
			} else {
				expected.Done()
			}
		})
		for range 100 {
			expected.Add(2)
			system.SpawnResting("parent", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
				if msg == (actor.Started{}) {
					ctx.Spawn("child", child)
				}
			}))
		}
		time.Sleep(time.Minute)
		if n := goroutinesInBubble(t); n > 10 {
			t.Errorf("200 idle actors have %d goroutines", n)
		}
		if err := system.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		expected.Wait()
	})
}

// Messages arrive while the actor is giving up its goroutine.
func TestRestingActorMissesNoMessage(t *testing.T) {
	system := actor.NewSystem()
	defer system.Shutdown(t.Context())
	handled := 0
	ref := system.SpawnResting("counter", actor.BehaviorFunc(func(_ actor.Context, msg actor.Message) {
		if done, ok := msg.(chan struct{}); ok {
			handled++
			close(done)
		}
	}))
	var senders sync.WaitGroup
	for range 4 {
		senders.Go(func() {
			for range 1000 {
				done := make(chan struct{})
				ref.Tell(done)
				<-done
			}
		})
	}
	senders.Wait()
	if handled != 4000 {
		t.Errorf("got %d messages, want 4000", handled)
	}
}
