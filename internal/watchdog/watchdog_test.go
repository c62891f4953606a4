package watchdog_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/watchdog"
)

// lateContext makes all timers of an actor late.
type lateContext struct {
	actor.Context
	by time.Duration
}

func (c lateContext) After(d time.Duration, msg actor.Message) actor.Timer {
	return c.Context.After(d+c.by, msg)
}

// Work that spins may use up its container's CPU, so that each check is late. That is no freeze.
func TestWorkStallsInAProcessThatIsShortOfCPU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		system := actor.NewSystem(actor.WithClock(actor.NewGoClock()))
		defer system.Shutdown(context.Background())
		w := watchdog.New(watchdog.Config{
			Clock: system.Clock(),
			Spawn: func(b actor.Behavior) actor.Ref {
				return system.Spawn("watchdog", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
					b.Receive(lateContext{ctx, 90 * time.Millisecond}, msg)
				}))
			},
			Lost:    func() bool { return false },
			Stalled: func(actor.Context, time.Duration) {},
		})
		w.Set(time.Minute)
		time.Sleep(time.Minute)
		if w.HasStalled() {
			t.Error("the late checks have cost the work its time")
		}
		time.Sleep(16 * time.Second)
		if !w.Stop() {
			t.Error("the work has not stalled")
		}
	})
}
