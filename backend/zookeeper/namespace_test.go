package zookeeper

import (
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// The address leads to another, empty server. It grants a lease only after the deadline of the owner at the first server.
func TestOtherServerAtAddress(t *testing.T) {
	t.Parallel()
	options := Options{Namespace: newNamespace()}
	first := openStore(t, []string{sharedServer.For(t).Addr}, options)
	session := first.OpenSession(40 * time.Second) // the longest timeout with the default limits
	first.MustAcquire(session, "a")
	sent := time.Now()
	deadline := sent.Add(first.MustRenew(session).Remaining)

	second := openUndeclared(t, []string{otherServer.For(t).Addr}, options)
	other := second.OpenSession(15 * time.Second)
	try := func() backend.Outcome {
		t.Helper()
		outcomes, err := second.Acquire(second.Ctx, other, []string{"a"}, backend.Each)
		if err != nil {
			t.Fatal(err)
		}
		return outcomes[0]
	}
	if o := try(); o.Won || o.Holder != (backend.Holder{Name: "a"}) || o.Withheld <= 0 || o.Withheld > minWithheld {
		t.Fatalf("%v before the deadline, the outcome is %+v", time.Until(deadline), o)
	}
	drivertest.Eventually(t, "the lease is granted", func() bool {
		if _, err := second.Renew(second.Ctx, other, 0, false); err != nil {
			t.Fatal(err)
		}
		return try().Won
	})
	if early := time.Until(deadline); early > 0 {
		t.Errorf("the lease was granted %v before the deadline of its first owner", early)
	}
	third := second.OpenSession(15 * time.Second) // does not wait, whatever the leader's clock says
	if wait, err := second.sessions[third].withheldTime(second.Ctx); wait != 0 || err != nil {
		t.Errorf("the next session waits for %v: %v", wait, err)
	}
}

// If an operator creates the namespace, or calls MigrateNew, leases are granted at once.
func TestDeclaredNamespace(t *testing.T) {
	t.Parallel()
	s := testStore(t)
	c := s.rawClient()
	namespace := newNamespace()
	if _, err := c.Create(namespace, nil, 0, zk.WorldACL(zk.PermAll)); err != nil {
		t.Fatal(err)
	}
	byHand := openUndeclared(t, s.servers, Options{Namespace: namespace})
	byHand.MustAcquire(byHand.OpenSession(time.Minute), "a")

	later := openUndeclared(t, s.servers, Options{Namespace: newNamespace()})
	session := later.OpenSession(time.Minute)
	if err := later.MigrateNew(later.Ctx); err != nil {
		t.Fatal(err)
	}
	later.MustAcquire(session, "a")
}

func TestWithheld(t *testing.T) {
	const created = 1_700_000_000_000
	young := namespaceInfo{created: created}
	for _, c := range []struct {
		root    namespaceInfo
		at      int64
		timeout time.Duration
		want    time.Duration
	}{
		{young, created, time.Second, minWithheld},
		{young, created + 1500, time.Second, minWithheld - 1500*time.Millisecond},
		{young, created - 5000, time.Second, minWithheld}, // the clock of the next leader is behind
		{young, created, 2 * time.Minute, 50 * time.Second},
	} {
		if got := c.root.withheldTime(c.at, c.timeout, 0); got != c.want {
			t.Errorf("%+v, after %d ms, with a timeout of %v: %v, want %v", c.root, c.at-created, c.timeout, got, c.want)
		}
	}
}
