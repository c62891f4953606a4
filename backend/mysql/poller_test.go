package mysql

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/pollwatch"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// nextOwner returns the poller of a session that is first in the queue of "name", after a complete poll.
func (s *store) nextOwner(session string) *poller {
	s.MustQueue(session, "name")
	p := &poller{store: s.Store, set: backend.NewNameSet()}
	p.set.SetSession(session)
	p.set.Update([]string{"name"}, nil)
	s.mustRead(p)
	p.readAt = p.readAt.Add(time.Hour) // so a slow machine causes no complete poll
	return p
}

func (s *store) mustRead(p *poller) pollwatch.Lease {
	s.TB.Helper()
	leases, err := p.read(s.Ctx, []string{"name"})
	if err != nil {
		s.TB.Fatal(err)
	}
	return leases[0]
}

func TestHandoverTakesTwoStatements(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	owner, next := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	token := s.MustAcquire(owner, "name")
	for range 3 {
		p := s.nextOwner(next)
		if l := s.mustRead(p); l.Session != owner || l.Place != 1 {
			t.Fatalf("before the release, the poll has found %+v", l)
		}
		before := conn.globalStatus("Questions")
		s.MustRelease(owner, "name", token)
		l := s.mustRead(p)
		confirmed := p.confirm(s.Ctx, next, []backend.Lease{{Name: "name", Token: l.Token}})
		if n := conn.globalStatus("Questions") - before - 1; n != 2 {
			t.Errorf("the handover took %d statements", n)
		}
		if h := s.Holder("name"); !confirmed || l.Session != next || l.Token != h.Token || l.Token <= token {
			t.Fatalf("after the token %d, the poll has found %+v, confirmed is %v, and the holder %+v", token, l, confirmed, h)
		}
		owner, next, token = next, owner, l.Token
	}
}

// A claim must write, because only its commit makes the lease durable.
func TestClaimConfirmsOnlyALeaseOfTheSession(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	for change, want := range map[string]bool{
		"DO 0":                                   true,
		"UPDATE simba_lease SET released = TRUE": false,
		"UPDATE simba_lease SET session = 'other'": false,
		"DELETE FROM simba_lease":                  false,
		"UPDATE simba_session SET expires_at = 1":  false,
	} {
		owner, next := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
		token := s.MustAcquire(owner, "name")
		p := s.nextOwner(next)
		s.MustRelease(owner, "name", token)
		conn.MustExec(change)
		const expiry = "SELECT expires_at FROM simba_session WHERE id = ?"
		before := conn.QueryNumber(expiry, next)
		l := s.mustRead(p)
		if hasWritten := conn.QueryNumber(expiry, next) != before; hasWritten != want || (l.Session == next) != want {
			t.Errorf("%s: the poll has found %+v, and hasWritten is %v", change, l, hasWritten)
		}
		s.MustClose(next)
	}
}

// A complete poll writes nothing, so a lease that it has found is not yet durable. The store is
// closed, and therefore confirms nothing that needs the server.
func TestOnlyAClaimedLeaseNeedsNoConfirmation(t *testing.T) {
	closed, cancel := context.WithCancel(t.Context())
	cancel()
	lease := backend.Lease{Name: "name", Token: 2}
	for _, claimed := range []backend.Lease{lease, {}, {Name: "name", Token: 1}} {
		p := &poller{store: &Store{lifetime: closed}, session: "next", claimed: claimed}
		if got := p.confirm(t.Context(), "next", []backend.Lease{lease}); got != (claimed == lease) {
			t.Errorf("after the claim of %v, confirmed is %v", claimed, got)
		}
	}
	p := &poller{store: &Store{lifetime: closed}, session: "next", claimed: lease}
	if p.confirm(t.Context(), "other", []backend.Lease{lease}) {
		t.Error("the claim counts for a different session")
	}
	if p.confirm(t.Context(), "next", []backend.Lease{lease, {Name: "other", Token: 2}}) {
		t.Error("the claim counts for a second lease")
	}
}

// A claim does not show that the lease has become vacant.
func TestNextOwnerAlsoPollsCompletely(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	for reason, change := range map[string]func(p *poller){
		"half a second has passed": func(p *poller) { p.readAt = time.Now().Add(-pollwatch.DefaultInterval) },
		"the owner should expire":  func(p *poller) { p.readAt, p.awaited.Remaining = time.Now(), 0 },
		"the name is observed":     func(p *poller) { p.set.Observe("name") },
		"the session is a new one": func(p *poller) { p.set.SetSession("new") },
	} {
		s.MustAcquire(s.OpenSession(time.Hour), "name")
		p := s.nextOwner(s.OpenSession(time.Hour))
		conn.MustExec("DELETE FROM simba_session")
		change(p)
		if l := s.mustRead(p); l.Session != "" {
			t.Errorf("%s: the poll has found %+v", reason, l)
		}
	}
}

func TestContentionIsForgotten(t *testing.T) {
	var c contention
	won := []backend.Outcome{{Name: "name", Won: true}}
	c.attempted([]backend.Outcome{{Name: "name", Queued: true}})
	c.attempted(won)
	if !c.release("name") || !c.has("name") {
		t.Error("a name is forgotten after a wait")
	}
	c.attempted(won)
	if c.release("name") || c.has("name") {
		t.Error("a name is left after a win without a wait")
	}
	for i := range maxHints + 1 {
		c.attempted([]backend.Outcome{{Name: fmt.Sprint(i), Queued: true}})
	}
	if n := len(c.byName); n > maxHints {
		t.Errorf("%d names are left", n)
	}
}
