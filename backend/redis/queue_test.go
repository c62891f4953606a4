package redis

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// 200 sessions get a lease in the order in which they asked for it. A release wakes only the next one, so the number of calls does not
// depend on the number of sessions that wait.
func TestQueueOfManySessions(t *testing.T) {
	const sessions = 200
	server := startServer(t)
	s := openGranting(t, server, newNamespace())
	owner := s.OpenSession(time.Hour)
	token := s.MustAcquire(owner, "name")
	waiting := make([]string, sessions)
	watches := make([]*drivertest.Watch, sessions)
	for i := range waiting {
		waiting[i] = s.OpenSession(time.Hour)
		s.MustQueue(waiting[i], "name")
		watches[i] = s.KeepWatching(waiting[i], "name", "free")
	}
	for _, w := range watches {
		w.Await("free") // the watch has inspected both names
	}
	var served []string
	var mu sync.Mutex
	var running sync.WaitGroup
	before := scriptCalls(t, server)
	for i, w := range watches {
		running.Go(func() {
			w.Await("name")
			outcomes, err := s.Acquire(s.Ctx, waiting[i], []string{"name"}, backend.EachOrQueue)
			if err != nil || !outcomes[0].Won {
				t.Errorf("session %d was notified, but does not own the lease: %+v, %v", i, outcomes, err)
				return
			}
			mu.Lock()
			served = append(served, waiting[i])
			mu.Unlock()
			if err := s.Release(s.Ctx, waiting[i], []backend.Lease{{Name: "name", Token: outcomes[0].Token}}); err != nil {
				t.Error(err)
			}
		})
	}
	s.MustRelease(owner, "name", token)
	running.Wait()
	if !slices.Equal(served, waiting) {
		t.Errorf("the sessions were served in the order %q, want %q", served, waiting)
	}
	// A watch that is interrupted on a slow machine makes one more call.
	if calls := scriptCalls(t, server) - before; calls > 3*sessions {
		t.Errorf("%d sessions were served with %d calls", sessions, calls)
	}
}

// After a restart with old data, a lease does not pass to a session in the queue before the server grants leases again: the session may
// have had the lease already, and another one may rely on it now.
func TestQueueAfterOldData(t *testing.T) {
	testtier.Core(t)
	server := startServer(t)
	s := openGranting(t, server, newNamespace())
	admin := rawClient(t, server)
	owner, first, second, other := s.OpenSession(waitLimit), s.OpenSession(waitLimit), s.OpenSession(waitLimit), s.OpenSession(waitLimit)
	token := s.MustAcquire(owner, "name")
	s.MustQueue(first, "name")
	s.MustQueue(second, "name")
	if err := admin.Save(s.Ctx).Err(); err != nil {
		t.Fatal(err)
	}
	s.MustRelease(owner, "name", token)
	s.MustRelease(first, "name", s.MustAcquire(first, "name"))
	lost := s.MustAcquire(second, "name")
	restart(t, server)

	s.MustRelease(owner, "name", token)
	for _, session := range []string{first, other} {
		outcomes, err := s.Acquire(s.Ctx, session, []string{"name"}, backend.EachOrQueue)
		if err != nil || outcomes[0].Won || outcomes[0].Withheld <= 0 {
			t.Errorf("while the second session relies on the lease: %+v, %v", outcomes, err)
		}
	}
	if h := s.Holder("name"); h.Held {
		t.Errorf("the lease passed to %+v", h)
	}
	s.endWithholding(admin)
	if o := s.TryAcquire(other, "name"); o.Holder.Session != first || o.Holder.Token <= lost {
		t.Errorf("the lease should pass to the first session in the queue, with a token above %d: %+v", lost, o)
	}
	s.MustRelease(first, "name", s.MustAcquire(first, "name"))
	s.MustAcquire(second, "name")
}

// Tokens increase across all names. A released name leaves no field in the record of its session.
func TestReleasedNamesLeaveTheSession(t *testing.T) {
	s := testStore(t)
	session := s.OpenSession(waitLimit)
	var last uint64
	for _, name := range drivertest.Names(100) {
		token := s.MustAcquire(session, name)
		if token <= last {
			t.Fatalf("token %d of %q came after %d", token, name, last)
		}
		last = token
		s.MustRelease(session, name, token)
	}
	if keys, sessions, leases, queues := s.records(); keys != 1 || sessions != 1 || leases+queues > 0 {
		t.Errorf("%d keys of sessions, %d sessions, %d leases and %d queues are left", keys, sessions, leases, queues)
	}
	if n := rawClient(t, shared.For(t)).HLen(s.Ctx, s.key("session:"+session)).Val(); n > 4 { // #duration, #label, #limit and #newest
		t.Errorf("the session has %d fields", n)
	}
}

// If the client opens a new session, the watch follows the queue of that one.
func TestWatchFollowsNewSession(t *testing.T) {
	s := testStore(t)
	owner, before, next := s.OpenSession(waitLimit), s.OpenSession(waitLimit), s.OpenSession(waitLimit)
	token := s.MustAcquire(owner, "name")
	w := s.KeepWatching(before, "name", "free")
	w.Await("free")
	s.MustQueue(next, "name")
	w.Set.SetSession(next)
	w.Await("free") // all names have joined again
	c := rawClient(t, shared.For(t))
	drivertest.Eventually(t, "the watch has left the channel of the old session", func() bool {
		channels, err := c.PubSubChannels(s.Ctx, s.sessionChannel("*")).Result()
		return err == nil && slices.Equal(channels, []string{s.sessionChannel(next)})
	})
	s.MustRelease(owner, "name", token)
	w.Await("name")
}
