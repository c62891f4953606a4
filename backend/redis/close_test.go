package redis

import (
	"testing"
	"time"
)

// records returns how many records the namespace has: keys of sessions, elements of the set of sessions, leases, and queues.
func (s *store) records() (keys, sessions, leases, queues int) {
	s.tb.Helper()
	c := rawClient(s.tb, shared.For(s.tb))
	defer c.Close()
	p := c.Pipeline()
	sessionKeys, queueKeys := p.Keys(s.ctx, s.key("session:*")), p.Keys(s.ctx, s.key("queue:*"))
	ids, names := p.ZCard(s.ctx, s.key("sessions")), p.HKeys(s.ctx, s.key("leases"))
	if _, err := p.Exec(s.ctx); err != nil {
		s.tb.Fatal(err)
	}
	for _, name := range names.Val() {
		if name[0] != '#' {
			leases++
		}
	}
	return len(sessionKeys.Val()), int(ids.Val()), leases, len(queueKeys.Val())
}

// Closing a session deletes its keys and notifies watches of every name.
func TestCloseCleansUp(t *testing.T) {
	s := testStore(t)
	session := s.mustOpen(waitLimit)
	names := testNames(3000)
	s.mustAcquireAll(session, names...)
	w := s.startWatch(append(names, "free")...)
	w.awaitVacant("free")
	if err := s.CloseSession(s.ctx, session); err != nil {
		t.Fatal(err)
	}
	if keys, sessions, leases, queues := s.records(); keys+sessions+leases+queues > 0 {
		t.Errorf("%d keys of sessions, %d sessions, %d leases and %d queues are left", keys, sessions, leases, queues)
	}
	reported := make(map[string]bool)
	for len(reported) < len(names) {
		select {
		case name := <-w.vacated:
			reported[name] = true
		case <-time.After(waitLimit):
			t.Fatalf("the watch reported only %d names", len(reported))
		}
	}
}

// Clients that open sessions clean up after expired sessions, and after clients that died while they closed one.
func TestOpenCleansUp(t *testing.T) {
	s := testStore(t)
	s.mustOpenExpiring("expired")
	half := s.mustOpen(waitLimit)
	s.mustAcquireAll(half, testNames(3000)...)
	if cursor, err := s.closeStep(s.ctx, half, "0"); err != nil || cursor == "0" {
		t.Fatalf("the first call closed the whole session: %v", err)
	}
	s.expectExpired(half)
	if h := s.holder("orders:2999"); h.Held {
		t.Errorf("the lease of an ended session is held by %+v", h)
	}
	eventually(t, "the other session has expired", func() bool { return !s.holder("expired").Held })
	eventually(t, "all ended sessions are cleaned up", func() bool {
		s.CloseSession(s.ctx, s.mustOpen(waitLimit))
		keys, sessions, leases, _ := s.records()
		return keys+sessions+leases == 0
	})
}

// Expired sessions do not accumulate, even if no other client wants their leases.
func TestOpenDeletesExpiredSessions(t *testing.T) {
	s := testStore(t)
	for range 60 {
		s.mustOpenExpiring("name-" + newNamespace())
	}
	eventually(t, "few sessions are left", func() bool {
		s.mustOpen(20 * time.Millisecond)
		keys, sessions, leases, _ := s.records()
		return keys < 20 && sessions < 20 && leases == 0
	})
}

// Inspect lists all leases, both of a session with many and of many sessions with one.
func TestInspectAll(t *testing.T) {
	s := testStore(t)
	want := make(map[string]string)
	big := s.mustOpen(waitLimit)
	for _, l := range s.mustAcquireAll(big, testNames(4000)...) {
		want[l.Name] = big
	}
	s.mustOpen(waitLimit) // without leases
	for range 250 {
		id := s.mustOpen(waitLimit)
		name := newNamespace()
		s.mustAcquire(id, name)
		want[name] = id
	}
	all, err := s.Inspect(s.ctx, nil)
	if err != nil || len(all) != len(want) {
		t.Fatalf("Inspect returned %d of %d leases, %v", len(all), len(want), err)
	}
	for _, h := range all {
		if h.Session != want[h.Name] || h.Label != "label" || h.Remaining <= 0 || h.Remaining > waitLimit {
			t.Errorf("got %+v", h)
		}
	}
}
