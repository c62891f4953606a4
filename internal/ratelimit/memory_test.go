package ratelimit

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/session"
)

func TestManyKeysAreForgottenWhenTheirDebtIsPaid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 20_000
		system := actor.NewSystem(actor.WithClock(actor.NewGoClock()))
		defer system.Shutdown(t.Context())
		l := &limiter{keys: make(map[Key]*keyState)}
		l.Params, l.View = session.Defaults(time.Minute), func() *session.Snapshot { return &session.Snapshot{} }
		type count struct{}
		ref := system.Spawn("limiters", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
			if r, ok := msg.(*actor.Request); ok && r.Message == (count{}) {
				ctx.Send(r.ReplyTo(), len(l.keys))
			} else {
				l.Receive(ctx, msg)
			}
		}))
		ask := func(msg, want actor.Message) {
			t.Helper()
			if got, err := actor.Ask(t.Context(), ref, msg); got != want {
				t.Fatalf("got %v and %v, want %v", got, err, want)
			}
		}
		strict := Rate{step: time.Second}
		local := Rate{step: time.Second, credit: time.Minute, localStep: 3 * time.Second}
		for i := range keys {
			ask(&Take{Key: Key{strconv.Itoa(i), local}}, Passed{Local: true})
		}
		ask(&Take{Key: Key{"failed", strict}}, Failed{errNoSession})
		left := &Take{Key: Key{"left", strict}, Waits: true, Within: time.Hour}
		ref.Tell(actor.NewRequest(left, ref))
		ref.Tell(Cancel{left})
		ask(count{}, keys)
		time.Sleep(3 * time.Second)
		synctest.Wait()
		ask(count{}, 0)
	})
}
