package actor_test

import (
	"testing"
	"testing/synctest"

	"github.com/simba-go/simba/actor"
)

// Urgent messages overtake a backlog, but not Started, and arrive once.
func TestUrgentMessagesOvertake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSystem(t, actor.WithUrgent(func(m actor.Message) bool { _, ok := m.(string); return ok }))
		var got []actor.Message
		proceed := make(chan struct{})
		record := actor.BehaviorFunc(func(ctx actor.Context, m actor.Message) {
			<-proceed
			if got = append(got, m); m == 1 {
				ctx.After(0, "timer")
			}
		})
		host := s.Spawn("host", record)
		host.Tell(1)
		host.Tell(2)
		s.SpawnOn(host, "guest", record).Tell("for the guest")
		host.Tell("first")
		close(proceed)
		synctest.Wait()
		equal(t, "messages", got, messages(actor.Started{}, "first", 1, "timer", 2, actor.Started{}, "for the guest"))
	})
}
