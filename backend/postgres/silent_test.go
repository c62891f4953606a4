package postgres

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

func TestCompletedKeysWakeNoListener(t *testing.T) {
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
	s, _, _ := newTestStore(t)
	owner, waiter := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	for _, name := range []string{job.KeyName("hooks", "key"), job.BucketName("hooks", "key")} {
		token := s.MustAcquire(owner, name)
		failed, cancel := context.WithCancel(s.Ctx)
		cancel()
		if _, err := s.Acquire(failed, waiter, []string{name}, backend.EachOrQueue); err == nil {
			t.Fatal("the attempt has not failed")
		}
		w := s.KeepWatching(waiter, name, "free")
		w.Expect("free")
		s.MustRelease(owner, name, token)
		w.Expect(name)
		w.End()
	}
}
