package etcd

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// A server starts with older data. Its revisions go back, but tokens increase. Sessions that notice it are not renewed any more, and expire.
func TestOlderData(t *testing.T) {
	t.Parallel()
	server, err := startServer(noSync)
	servers.Check(t, err)
	defer server.Stop()
	options := Options{Namespace: newNamespace()}
	s := openStore(t, options, server.Addr)
	session := s.OpenSession(2 * time.Second)
	saved := s.MustAcquire(session, "saved")
	server.Kill()
	restore, err := server.Save()
	if err == nil {
		err = server.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	last := saved
	for i := range 100 {
		if i%5 == 0 {
			s.MustRenew(session) // on a slow machine, the loop takes longer than the lease
		}
		last = s.MustAcquire(session, "lost")
		s.MustRelease(session, "lost", last)
	}
	server.Kill()
	if err = restore(); err == nil {
		err = server.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.Acquire(s.Ctx, session, []string{"lost"}, backend.Each)
	if !errors.Is(err, ErrRestored) {
		t.Errorf("a session of before got %v", err)
	}
	drivertest.Eventually(t, "the session expires", func() bool {
		_, err := s.Renew(s.Ctx, session, 0, true)
		return errors.Is(err, backend.ErrExpired)
	})
	later := openUndeclared(t, options, server.Addr)
	later.tokens.wall = func() int64 { return time.Now().Add(headStart).UnixMicro() } // the data are older than headStart
	for _, name := range []string{"lost", "saved"} {
		if token := later.MustAcquire(later.OpenSession(time.Minute), name); token <= last {
			t.Errorf("R19: token %d came after %d", token, last)
		}
	}
}

// A cluster that has lost all data writes the offset of tokens at the same revision as before. A store that has read the old offset
// withholds leases nevertheless.
func TestRevisionsRepeatAfterLoss(t *testing.T) {
	t.Parallel()
	server, err := startServer(noSync)
	servers.Check(t, err)
	defer server.Stop()
	old := openStore(t, Options{}, server.Addr)
	old.MustAcquire(old.OpenSession(maxLease), "name")
	server.Kill()
	if err := errors.Join(server.Wipe(t.Context()), server.Start(t.Context())); err != nil {
		t.Fatal(err)
	}
	openUndeclared(t, Options{}, server.Addr).OpenSession(maxLease)

	outcomes, err := old.Acquire(old.Ctx, old.OpenSession(maxLease), []string{"name"}, backend.Each)
	if err != nil || outcomes[0].Withheld == 0 {
		t.Errorf("the empty cluster returned %+v, %v, want the lease withheld", outcomes, err)
	}
}

// After a restore, the operator deletes the offset of tokens. A session from the backup then gets no lease, even if it has not seen that the
// revisions went back.
func TestSessionFromBeforeOffsetWasDeleted(t *testing.T) {
	t.Parallel()
	for _, createdAgain := range []bool{false, true} {
		s := testStore(t)
		session := s.OpenSession(maxLease)
		if _, err := s.client.Delete(s.Ctx, s.keys.clock()); err != nil {
			t.Fatal(err)
		}
		if createdAgain {
			openUndeclared(t, Options{Namespace: strings.TrimSuffix(s.keys.prefix, "/")}, s.endpoints...).OpenSession(maxLease)
		}
		if outcomes, err := s.Acquire(s.Ctx, session, []string{"name"}, backend.Each); !errors.Is(err, ErrRestored) {
			t.Errorf("created again: %v; Acquire returned %+v, %v, want ErrRestored", createdAgain, outcomes, err)
		}
	}
}

// The time without leases begins again if the offset of tokens is lost once more.
func TestSecondLossWithholdsAgain(t *testing.T) {
	var c tokenClock
	c.set(clockData{Created: 1, Undeclared: true}, 2, 10)
	c.set(clockData{Created: 1, Undeclared: true, Offset: 1}, 3, 20)
	if since := c.state().since; since != 10 {
		t.Errorf("after a change of the offset, leases are withheld since %d, want 10", since)
	}
	c.set(clockData{Created: 2, Undeclared: true}, 2, 30)
	if since := c.state().since; since != 30 {
		t.Errorf("after a second loss, leases are withheld since %d, want 30", since)
	}
}

// Two sessions of a store are opened in an empty cluster. One has read that the offset of tokens does not exist, and records this after the other
// has created it. Leases are still withheld.
func TestLateAnswerWithoutOffset(t *testing.T) {
	t.Parallel()
	s := openUndeclared(t, Options{Namespace: newNamespace()}, sharedServer.For(t).Addr)
	session := s.OpenSession(maxLease)
	if _, err := s.tokens.learn(nil, s.clock.Now()); err != nil {
		t.Fatal(err)
	}
	if o := s.TryAcquire(session, "name"); o.Withheld == 0 {
		t.Errorf("the empty cluster returned %+v, want the lease withheld", o)
	}
}
