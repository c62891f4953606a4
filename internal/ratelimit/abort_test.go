package ratelimit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/session"
)

func TestPanicFailsEachCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		system := actor.NewSystem(actor.WithClock(actor.NewGoClock()), actor.WithErrors(func(error) {}))
		defer system.Shutdown(t.Context())
		silent := system.Spawn("counter", actor.BehaviorFunc(func(actor.Context, actor.Message) {}))
		answers := make(chan actor.Message, 4)
		caller := system.Spawn("caller", actor.BehaviorFunc(func(_ actor.Context, msg actor.Message) {
			if _, ok := msg.(Failed); ok {
				answers <- msg
			}
		}))
		ref := system.Spawn("limiters", New(Config{Counter: silent, Params: session.Defaults(time.Minute)}))
		key := Key{"key", Rate{step: time.Second, burst: 1}}
		for i := range cap(answers) { // of each kind, the second one waits for the query of the first
			ref.Tell(actor.NewRequest(&Take{Key: key, Calls: 1, Waits: i%2 == 0, Within: time.Hour}, caller))
		}
		ref.Tell(actor.NewRequest("no Take", caller))
		if synctest.Wait(); len(answers) != cap(answers) {
			t.Errorf("%d of %d callers have got an error", len(answers), cap(answers))
		}
	})
}
