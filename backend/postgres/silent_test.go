package postgres

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/internal/sqlstore"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestCompletedKeysWakeNoListener(t *testing.T) {
	testtier.Core(t)
	testtier.Race(t)
	s, listener, _ := newTestStore(t)
	listener.MustExec("LISTEN " + s.options.channel())
	client, err := simba.Open(s.Ctx, s.Store)
	if err != nil {
		t.Fatal(err)
	}
	for key, keep := range map[string]time.Duration{"kept": time.Hour, "in a bucket": 0} {
		nothing := func(context.Context, *simba.Term) error { return nil }
		if _, err := client.OnceWith(s.Ctx, "hooks", key, simba.OnceOptions{Keep: keep}, nothing); err != nil {
			t.Fatal(err)
		}
	}
	if err := client.Close(s.Ctx); err != nil {
		t.Fatal(err)
	}
	if got := s.sentNotifications(listener); len(got) > 0 {
		t.Errorf("the listener has received %q", got)
	}
}

// A waiter whose attempt has failed is in no queue, and the release notifies no client.
func TestSilentNameIsPolledOutsideOfItsQueue(t *testing.T) {
	testtier.Core(t)
	testtier.Race(t)
	s, _, _ := newTestStore(t)
	owner, waiter := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	failing, cancel := context.WithCancel(s.Ctx)
	cancel()
	other := []backend.Lease{{Name: "other", Token: 1}}
	attempts := map[string]func(names []string) error{
		job.KeyName("hooks", "key"): func(names []string) error {
			_, err := s.ExchangeNotes(failing, waiter, backend.NoteExchange{Acquire: names, Mode: backend.EachOrQueue})
			return err
		},
		job.BucketName("hooks", "key"): func(names []string) error {
			_, err := s.Acquire(failing, waiter, names, backend.EachOrQueue)
			return err
		},
		job.SummaryName("hooks"): func(names []string) error {
			_, err := s.Exchange(failing, waiter, other, names, backend.EachOrQueue)
			return err
		},
	}
	for name, attempt := range attempts {
		for _, hasWaitedBefore := range []bool{false, true} {
			token := s.MustAcquire(owner, name)
			var w *drivertest.Watch
			if hasWaitedBefore { // the name stays in the watch after that
				s.MustQueue(waiter, name)
				w = s.KeepWatching(waiter, name, "free")
				w.Expect("free")
				s.TryAcquire(waiter, name) // leaves the queue
			}
			if attempt([]string{name}) == nil {
				t.Fatal("the attempt has not failed")
			}
			if w == nil {
				w = s.KeepWatching(waiter, name, "free")
				w.Expect("free")
			}
			s.MustRelease(owner, name, token)
			w.Expect(name)
			w.End()
		}
	}
}

func TestSilentNameIsNotPolledInItsQueue(t *testing.T) {
	testtier.Core(t)
	testtier.Race(t)
	s, _, _ := newTestStore(t)
	name := job.KeyName("hooks", "key")
	s.MustAcquire(s.OpenSession(time.Hour), name)
	sessions := []string{s.OpenSession(time.Hour), s.OpenSession(time.Hour), s.OpenSession(time.Hour)}
	s.MustQueue(sessions[0], name)
	s.MustQueue(sessions[1], name)
	for i, wantsPolls := range []bool{false, false, true} {
		source, set := sqlstore.PollSource(s.readLeases), backend.NewNameSet()
		set.SetSession(sessions[i])
		stop := s.waits.addPolls(&source, set)
		if leases, err := source.Read(s.Ctx, []string{name}); err != nil || (leases[0].Place > 0) != wantsPolls {
			t.Errorf("session %d: got %+v and the error %v", i, leases, err)
		}
		stop()
	}
}

// A busy client releases a key of Once and a lock in one call. A process that observes the lock, or
// waits for it outside of a queue, must still learn of that.
func TestLockThatIsReleasedWithAKeyNotifies(t *testing.T) {
	testtier.Core(t)
	testtier.Race(t)
	s, _, _ := newTestStore(t)
	owner, other := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	leases := s.MustAcquireAll(owner, "lock", job.KeyName("hooks", "key"))
	w := s.KeepWatching(other, "lock", "free")
	w.Expect("free")
	if err := s.Release(s.Ctx, owner, leases); err != nil {
		t.Fatal(err)
	}
	w.Expect("lock")
}
