package zookeeper

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

func (s *store) url() string { return "zookeeper://" + s.servers[0] + s.tree.root }

// edit changes nodes in one transaction, as an operator or a different version would.
func (s *store) edit(c *zk.Conn, operations ...any) {
	s.TB.Helper()
	if _, _, err := transact(c, operations); err != nil {
		s.TB.Fatal(err)
	}
}

func createOp(path, data string) any {
	return &zk.CreateRequest{Path: path, Data: []byte(data), Acl: zk.WorldACL(zk.PermAll)}
}
func setOp(path, data string) any {
	return &zk.SetDataRequest{Path: path, Data: []byte(data), Version: -1}
}
func deleteOp(path string) any { return &zk.DeleteRequest{Path: path, Version: -1} }

// expectRefused checks that a store, a session and a migration all fail with ErrVersion.
func (s *store) expectRefused(advice string) {
	s.TB.Helper()
	_, openErr := Open(s.Ctx, s.url())
	_, sessionErr := s.Open(s.Ctx, time.Minute, "")
	_, migrateErr := MigrateURL(s.Ctx, s.url(), backend.MigrateOptions{})
	for _, err := range []error{openErr, sessionErr, migrateErr} {
		if !errors.Is(err, backend.ErrVersion) || !strings.Contains(err.Error(), advice) {
			s.TB.Errorf("got %v, want ErrVersion with %q", err, advice)
		}
	}
}

// expectMigration checks that dry runs find these many steps, and none after concurrent migrations.
func expectMigration(t *testing.T, url string, steps int) {
	t.Helper()
	plan := func(want int) {
		t.Helper()
		if m, err := MigrateURL(t.Context(), url, backend.MigrateOptions{DryRun: true, New: true}); err != nil || len(m.Steps) != want {
			t.Errorf("the steps are %q, %v; want %d", m.Steps, err, want)
		}
	}
	plan(steps)
	plan(steps)
	if err := parallel(3, func(int) error { _, err := MigrateURL(t.Context(), url, backend.MigrateOptions{New: true}); return err }); err != nil {
		t.Error(err)
	}
	plan(0)
}

func TestMigrateCreatesAndRepairs(t *testing.T) {
	t.Parallel()
	s := testStore(t)
	expectMigration(t, s.url()+"-new", 5)
	s.edit(s.rawClient(), deleteOp(s.tree.notes()))
	expectMigration(t, s.url(), 1)
}

func TestFormat1(t *testing.T) {
	t.Parallel()
	s := testStore(t)
	c := s.rawClient()
	expectNoMigration := func() {
		t.Helper()
		_, err := MigrateURL(s.Ctx, s.url(), backend.MigrateOptions{})
		if !errors.Is(err, backend.ErrVersion) || !strings.Contains(err.Error(), "web-3:4711") {
			t.Errorf("got %v, want ErrVersion with the label of the process", err)
		}
	}
	const old = `{"label":"web-3:4711","lease":"15s"}`
	s.edit(c, setOp(s.tree.sessions(), ""), createOp(s.tree.session("OLD"), old), createOp(s.tree.lease("job"), ""),
		createOp(s.tree.note("job"), `{"version":7,"text":"done"}`))
	expectNoMigration()
	s.edit(c, setOp(s.tree.session("OLD"), old), createOp(s.tree.entry("job", "OLD"), "")) // an acquisition
	expectNoMigration()
	_, root, err1 := c.Get(s.tree.root)
	_, name, err2 := c.Get(s.tree.lease("job"))
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	oldToken := uint64(root.Ctime*1000 + name.Pzxid)

	s.edit(c, deleteOp(s.tree.session("OLD")))
	expectMigration(t, s.url(), 2)
	session := s.OpenSession(time.Minute)
	lease := backend.Lease{Name: "job", Token: s.MustAcquire(session, "job")}
	note, _, err := s.PutNote(s.Ctx, session, lease, backend.Note{})
	if lease.Token <= oldToken || note != (backend.Note{Version: 7, Text: "done"}) {
		t.Errorf("token %d after %d, note %+v, %v", lease.Token, oldToken, note, err)
	}
}

// refuseFormat1 refuses a session whose node was not written exactly once, in the transaction that
// created it.
func TestSessionShowsItsFormat(t *testing.T) {
	t.Parallel()
	s := testStore(t)
	session := s.OpenSession(time.Minute)
	s.MustAcquire(session, "job")
	if _, err := s.Renew(s.Ctx, session, 0, false); err != nil {
		t.Fatal(err)
	}
	_, stat, err := s.rawClient().Get(s.tree.session(session))
	if err != nil || stat.Version != 1 || stat.Mzxid != stat.Czxid {
		t.Errorf("got %+v, %v, want version 1 from the transaction that created the node", stat, err)
	}
}

func TestOtherVersions(t *testing.T) {
	t.Parallel()
	s := testStore(t)
	c := s.rawClient()
	s.edit(c, setOp(s.tree.sessions(), ""), createOp(s.tree.session("ZERO"), ""), setOp(s.tree.session("ZERO"), "{}"))
	s.OpenSession(time.Minute) // beside a session of a client that records no format
	s.WantFinding("format", backend.Warning)
	expectMigration(t, s.url(), 1)
	s.WantFinding("format", backend.OK)

	s.edit(c, setOp(s.tree.sessions(), `{"format":9,"oldest_client":2,"more":true}`))
	s.OpenSession(time.Minute)
	expectMigration(t, s.url(), 0)
	s.edit(c, setOp(s.tree.sessions(), `{"format":9,"oldest_client":3}`))
	s.expectRefused("upgrade this program")
	s.edit(c, setOp(s.tree.sessions(), "damaged"))
	expectMigration(t, s.url(), 1)
}

func TestMigrationWaits(t *testing.T) {
	t.Parallel()
	url, n := testStore(t).url(), 0
	drivertest.CheckMigrationWaits(t, func() string { n++; return fmt.Sprint(url, "-", n) }, Open, MigrateURL)
}
