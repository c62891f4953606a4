package zookeeper

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// The server is restarted with older data, which have a session but not its latest lease and release. The next renewal returns
// the old list, even if it asks only for changes. In these data, a second session still waits for a lease that it has received
// since. Its renewal does not list the lease, and it receives it again when the earlier owner ends.
func TestRestartWithOlderData(t *testing.T) {
	t.Parallel()
	data, saved := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "saved")
	server, err := servers.ZooKeeper(longSessions, "dataDir="+data)
	servers.Check(t, err)
	defer server.Stop()
	s := openStore(t, []string{server.Addr}, Options{Namespace: newNamespace()})
	session := s.OpenSession(10 * time.Minute)
	kept := backend.Lease{Name: "kept", Token: s.MustAcquire(session, "kept")}
	released := backend.Lease{Name: "released", Token: s.MustAcquire(session, "released")}
	waiting := s.newQueued("released")
	restart := func(change func() error) {
		t.Helper()
		server.Kill()
		if err := change(); err != nil {
			t.Fatal(err)
		}
		if err := server.Start(s.Ctx); err != nil {
			t.Fatal(err)
		}
	}
	restart(func() error { return os.CopyFS(saved, os.DirFS(data)) })
	s.MustAcquire(session, "lost")
	s.MustRelease(session, released.Name, released.Token)
	waiting.AwaitTurn("released")
	known, knownToWaiting := s.MustRenew(session), s.renewUntilAnswered(waiting.Session, 0, true)
	if len(known.Leases) != 2 || len(knownToWaiting.Leases) != 1 {
		t.Fatalf("the renewals list %v and %v", known.Leases, knownToWaiting.Leases)
	}
	restart(func() error {
		if err := os.RemoveAll(data); err != nil {
			return err
		}
		return os.CopyFS(data, os.DirFS(saved))
	})
	// The server refuses a client that knows later transactions, until it has executed as many again.
	other := openStore(t, []string{server.Addr}, Options{Namespace: s.tree.root})
	next := other.OpenSession(time.Minute)
	other.MustAcquire(next, "lost")
	for range 30 {
		other.MustRenew(next)
	}
	r := s.renewUntilAnswered(session, known.Revision, false)
	if !r.Complete || len(r.Leases) != 2 || !slices.Contains(r.Leases, kept) || !slices.Contains(r.Leases, released) {
		t.Errorf("the renewal returned %+v; want the leases of the backup", r)
	}
	if r := s.renewUntilAnswered(waiting.Session, knownToWaiting.Revision, false); !r.Complete || len(r.Leases) != 0 {
		t.Errorf("the renewal of the waiting session returned %+v", r)
	}
	s.MustClose(session)
	waiting.Set.Update([]string{"released"}, nil)
	waiting.AwaitTurn("released")
}
