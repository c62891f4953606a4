package zookeeper

import (
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// After a conflict, each name has its own transaction. In series, those exceed the time of a call.
func TestRemovalsAfterAConflictOverlap(t *testing.T) {
	testtier.Race(t)
	s := testStore(t)
	owner, waiter := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	s.MustAcquireAll(owner, "first", "second")
	s.awaitBackground()
	sess, err := s.findSession(s.Ctx, owner)
	if err != nil {
		t.Fatal(err)
	}
	rounds := 0
	leaves := func(name string, e entry) bool {
		if name != "first" || e.session != owner {
			return e.session == owner
		}
		var err error
		if rounds++; rounds == 1 { // the conflict
			_, err = s.Acquire(s.Ctx, waiter, []string{name}, backend.EachOrQueue)
		} else { // its transaction has to wait
			err = sess.client.deleting.Lock(s.Ctx, name)
		}
		if err != nil {
			t.Error(err)
		}
		return true
	}
	removed := make(chan error, 1)
	go func() { removed <- sess.view().removeEntries(s.Ctx, []string{"first", "second"}, leaves) }()
	drivertest.Eventually(t, "the second name is free", func() bool {
		holders, err := s.Inspect(s.Ctx, []string{"second"})
		return err == nil && !holders[0].Held
	})
	sess.client.deleting.Unlock("first")
	if err := <-removed; err != nil || rounds != 2 {
		t.Errorf("got %v after %d rounds, want 2", err, rounds)
	}
}
