package zookeeper

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// Servers accept the largest transactions, with the longest namespace, user and names, and can read them from their logs after a
// restart. Sessions survive the restart.
func TestLargestTransactions(t *testing.T) {
	t.Parallel()
	server, err := servers.ZooKeeper(longSessions)
	servers.Check(t, err)
	defer server.Stop()
	namespace := "/" + strings.Repeat("n", maxNamespace-1)
	s := openStore(t, []string{server.Addr}, Options{Namespace: namespace, User: strings.Repeat("u", maxUser), Password: "p"})
	session, other := s.OpenSession(time.Minute), s.OpenSession(time.Minute)
	names := make([]string, backend.MaxBatch)
	for i := range names {
		names[i] = fmt.Sprintf("%0*d", backend.MaxName, i)
	}
	restart := func() {
		t.Helper()
		server.Kill()
		if err := server.Start(s.Ctx); err != nil {
			t.Fatal(err)
		}
	}
	all := func(session string) (leases []backend.Lease) {
		t.Helper()
		outcomes, err := s.Acquire(s.Ctx, session, names, backend.AllOrNone)
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range outcomes {
			if !o.Won {
				t.Fatalf("%q was not acquired; its holder is %+v", o.Name, o.Holder)
			}
			leases = append(leases, backend.Lease{Name: o.Name, Token: o.Token})
		}
		return leases
	}
	leases := all(session)
	restart()
	listed := s.MustRenew(session).Leases
	slices.SortFunc(listed, func(a, b backend.Lease) int { return strings.Compare(a.Name, b.Name) })
	if !slices.Equal(listed, leases) {
		t.Errorf("after a restart, the renewal lists %d of %d leases", len(listed), len(leases))
	}
	// Another session takes all names over from an ended session.
	c := s.rawClient()
	if err := c.AddAuth("digest", s.acl.Load().auth()); err != nil {
		t.Fatal(err)
	}
	if err := c.Delete(s.tree.session(session), -1); err != nil {
		t.Fatal(err)
	}
	leases = all(other)
	restart()
	if err := s.Release(s.Ctx, other, leases); err != nil {
		t.Fatal(err)
	}
	if held, err := s.Inspect(s.Ctx, nil); err != nil || len(held) != 0 {
		t.Errorf("%d leases are held, %v", len(held), err)
	}
}
