package ratelimit

import (
	"io"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/ratelimit/counter"
	"github.com/simba-go/simba/session"
)

func TestManyKeysAreForgottenWhenTheirDebtIsPaid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 20_000
		system := actor.NewSystem(actor.WithClock(actor.NewGoClock()))
		defer system.Shutdown(t.Context())
		failing := system.Spawn("counter", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
			if q, ok := msg.(*counter.Query); ok {
				ctx.Send(q.ReplyTo, &counter.Answer{Query: q, Err: io.EOF})
			}
		}))
		l := newLimiter(Config{Counter: failing, Params: session.Defaults(time.Minute)})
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
		strict := Rate{step: time.Second, burst: 1}
		local := Rate{step: time.Second, burst: 60, replicas: 3}
		for i := range keys {
			ask(&Take{Key: Key{strconv.Itoa(i), local}, Calls: 1}, Passed{Quota{19, 3 * time.Second}, true})
		}
		ask(&Take{Key: Key{"failed", strict}, Calls: 1}, Failed{io.EOF})
		left := &Take{Key: Key{"left", strict}, Calls: 1, Waits: true, Within: time.Hour}
		ref.Tell(actor.NewRequest(left, ref))
		ref.Tell(Cancel{left})
		synctest.Wait()
		ask(count{}, keys)
		time.Sleep(3 * time.Second)
		synctest.Wait()
		ask(count{}, 0)
	})
}
