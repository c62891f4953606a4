package redis

import (
	"slices"
	"testing"

	"github.com/simba-go/simba/backend"
)

// largeSession is a session with more leases than eight renewals compare one by one.
type largeSession struct {
	*store
	id     string
	leases []backend.Lease
	known  uint64
}

func (s *store) openLarge() *largeSession {
	l := &largeSession{store: s, id: s.mustOpen(waitLimit)}
	l.leases = s.mustAcquireAll(l.id, testNames(20*backend.SmallSession)...)
	l.renew()
	return l
}

func (l *largeSession) renew() backend.Renewal {
	l.tb.Helper()
	r, err := l.Renew(l.ctx, l.id, l.known, false)
	if err != nil {
		l.tb.Fatal(err)
	}
	l.known = r.Revision
	return r
}

// expectLoss checks that one of the next renewals has a list without the name.
func (l *largeSession) expectLoss(name string, renewals int) {
	l.tb.Helper()
	for range renewals {
		if r := l.renew(); r.Complete && !slices.ContainsFunc(r.Leases, func(l backend.Lease) bool { return l.Name == name }) {
			return
		}
	}
	l.tb.Errorf("%d renewals did not report the loss of %s", renewals, name)
}

func TestRenewalsStaySmall(t *testing.T) {
	l := testStore(t).openLarge()
	for i := range 20 {
		other, dead := l.mustOpen(waitLimit), l.mustOpen(waitLimit)
		l.mustRelease(l.id, "short", l.mustAcquire(l.id, "short"))
		l.mustAcquireAll(dead, "abandoned", "with-queue")
		l.mustQueue(other, "with-queue")
		l.mustTry(other, "with-queue") // leaves the queue
		l.admin("ZADD", l.key("sessions"), 0, dead)
		l.mustAcquireAll(other, "abandoned", "with-queue", "passed")
		l.mustQueue(l.id, "passed")
		if err := l.CloseSession(l.ctx, other); err != nil {
			t.Fatal(err)
		}
		if r := l.renew(); r.Complete || !r.Tracked || r.Count != len(l.leases)+1 {
			t.Fatalf("renewal %d lists %d leases and counts %d", i, len(r.Leases), r.Count)
		}
		l.mustRelease(l.id, "passed", l.holder("passed").Token)
	}
}

func TestLargeSessionNoticesLosses(t *testing.T) {
	server := startServer(t)
	l := openGranting(t, server, newNamespace()).openLarge()
	if _, _, err := l.Take(l.ctx, l.mustOpen(waitLimit), l.holder("orders:0")); err != nil {
		t.Fatal(err)
	}
	l.expectLoss("orders:0", 1)
	for _, lease := range l.leases[1:6] {
		l.admin("HDEL", l.key("leases"), lease.Name)
		l.mustAcquire(l.mustOpen(waitLimit), lease.Name)
		l.expectLoss(lease.Name, 8)
	}
	l.admin("HSET", l.key("leases"), "orders:6", "1 none")
	l.expectLoss("orders:6", 25)

	backup := l.dump()
	l.mustRelease(l.id, l.leases[7].Name, l.leases[7].Token) // so that the count stays the same
	l.mustAcquire(l.id, "after-backup")
	for key, value := range backup {
		l.admin("RESTORE", key, 0, value, "REPLACE")
	}
	l.mustAcquire(l.id, "after-restore")
	l.expectLoss("after-backup", 1)

	l.admin("SAVE")
	restart(t, server)
	if !l.renew().Complete {
		t.Error("the first renewal after a restart has no list")
	}
}

// Without HLEN, every change of the leases changes the revision.
func TestRenewalWithoutHLEN(t *testing.T) {
	server, ns := shared.For(t), newNamespace()
	c := rawClient(t, server)
	allowGrants(t, c, ns)
	l := openStore(t, addUser(t, c, server.Addr, ns, ns, append(documentedRules(t, ns), "-hlen"))).openLarge()
	if r := l.renew(); r.Tracked || r.Complete {
		t.Errorf("an idle renewal: tracked %t, complete %t", r.Tracked, r.Complete)
	}
	l.mustRelease(l.id, l.leases[0].Name, l.leases[0].Token)
	l.expectLoss(l.leases[0].Name, 1)
	l.expectFinding("permissions", backend.Warning)
}

// A client of revision 0 learns of a lease from a queue only if its revision is reset.
func TestHandoverToRevision0(t *testing.T) {
	s := testStore(t)
	owner, old := s.mustOpen(waitLimit), s.mustOpen(waitLimit)
	s.admin("HDEL", s.key("session:"+old), "#limit")
	token := s.mustAcquire(owner, "name")
	s.mustQueue(old, "name")
	s.mustRenew(old)
	s.mustRelease(owner, "name", token)
	if s.admin("HEXISTS", s.key("session:"+old), "#revision") != int64(0) {
		t.Error("the session has kept its revision")
	}
}
