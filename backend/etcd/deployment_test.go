package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestNewStore(t *testing.T) {
	t.Parallel()
	drivertest.CheckNewStore(t, "etcd://"+sharedServer.For(t).Addr+"/"+newNamespace()+"?", Open, MigrateURL)
}

func TestMigrationWaits(t *testing.T) {
	t.Parallel()
	address := sharedServer.For(t).Addr
	drivertest.CheckMigrationWaits(t, func() string { return "etcd://" + address + "/" + newNamespace() }, Open, MigrateURL)
}

// The format changes while the store is open.
func TestFormats(t *testing.T) {
	t.Parallel()
	s := testStore(t)
	must(s.client.Delete(s.Ctx, s.keys.format())) // format 1 has neither key
	must(s.client.Delete(s.Ctx, s.keys.offset()))
	s.MustAcquire(s.OpenSession(time.Minute), "a")
	s.OpenSession(2 * time.Minute)
	if got := drivertest.Statuses(t, s); got["format"] != backend.Warning || got["max_lease"] != backend.Warning || got["version"] != backend.OK {
		t.Errorf("format 1 with mixed leases: got %v", got)
	}
	for record, want := range map[string]error{`{"format":9,"oldest_client":2}`: nil, `{"format":9,"oldest_client":3}`: backend.ErrVersion} {
		must(s.client.Put(s.Ctx, s.keys.format(), record))
		_, opened := s.Open(s.Ctx, time.Minute, "")
		migrated := s.MigrateNew(s.Ctx)
		if left := value(must(s.client.Get(s.Ctx, s.keys.format())).Kvs); !errors.Is(opened, want) || !errors.Is(migrated, want) || string(left) != record {
			t.Errorf("%s: Open returned %v and Migrate %v, and left %s; want %v", record, opened, migrated, left, want)
		}
	}
}

func TestServerVersions(t *testing.T) {
	for version, want := range map[string]backend.Status{
		"3.4.37": backend.Problem, "3.5.9": backend.Problem, "3.5.23": backend.Warning, "dev": backend.Warning, "3.5.28": backend.OK, "3.10.0-rc.1": backend.OK,
	} {
		if got := versionFinding("m", version); got.Status != want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}

func TestShortLivedClientsEndWithholding(t *testing.T) {
	t.Parallel()
	address, options := sharedServer.For(t).Addr, Options{Namespace: newNamespace()}
	const lease = 4 * time.Second
	began := time.Now()
	drivertest.Eventually(t, "a new process gets the lease", func() bool {
		time.Sleep(300 * time.Millisecond)
		s := openUndeclared(t, options, address)
		defer s.Close()
		return s.TryAcquire(s.OpenSession(lease), "a").Won
	})
	if took := time.Since(began); took < lease {
		t.Errorf("leases were withheld for %v", took)
	}
}

var restoreProgram = sync.OnceValues(func() (string, error) { return servers.Build("testserver", "etcdutl") })

// ownServer starts a server that the test may restore.
func ownServer(t *testing.T) *servers.Server {
	testtier.Long(t)
	must(restoreProgram()) // the first build takes longer than the deadlines of a test
	server, err := startServer(noSync, "bcrypt-cost: 4")
	servers.Check(t, err)
	t.Cleanup(func() { server.Stop() })
	return server
}

// saveSnapshot returns a function that restores the current data, with flags of etcdutl.
func saveSnapshot(t *testing.T, server *servers.Server, s *store) func(flags ...string) {
	file, stream := filepath.Join(t.TempDir(), "snapshot"), must(s.client.SnapshotWithVersion(s.Ctx)).Snapshot
	defer stream.Close()
	must(0, os.WriteFile(file, must(io.ReadAll(stream)), 0o600))
	return func(flags ...string) {
		server.Kill()
		must(0, os.RemoveAll(server.Path("data")))
		args := append([]string{"snapshot", "restore", file, "--data-dir", server.Path("data")}, flags...)
		args = append(args, "--initial-advertise-peer-urls=http://127.0.0.1:1", "--initial-cluster=default=http://127.0.0.1:1")
		if output, err := exec.Command(must(restoreProgram()), args...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
		must(0, server.Start(t.Context()))
	}
}

// The restore brings back the entries of two sessions that have released their names.
func TestRestoreWithBumpedRevision(t *testing.T) {
	t.Parallel()
	server := ownServer(t)
	s := openStore(t, Options{}, server.Addr)
	idle, busy, unaffected := s.OpenSession(maxLease), s.OpenSession(maxLease), s.OpenSession(maxLease)
	a, b := s.MustAcquire(idle, "a"), s.MustAcquire(busy, "b")
	s.MustAcquire(unaffected, "c")
	restore := saveSnapshot(t, server, s)
	s.MustRelease(idle, "a", a)
	s.MustRelease(busy, "b", b)
	restore("--bump-revision", "1000000000", "--mark-compacted")

	if _, err := s.Renew(s.Ctx, idle, 0, false); !errors.Is(err, ErrRestored) {
		t.Errorf("Renew returned %v, want ErrRestored", err)
	}
	if outcomes, err := s.Acquire(s.Ctx, busy, []string{"b"}, backend.Each); !errors.Is(err, ErrRestored) {
		t.Errorf("Acquire returned %+v, %v, want ErrRestored and not the old token", outcomes, err)
	}
	if r := s.MustRenew(unaffected); len(r.Leases) != 1 {
		t.Errorf("a session that has lost nothing has %+v", r)
	}
	if got := drivertest.Statuses(t, s); got["tokens"] != backend.Warning {
		t.Errorf("got %v, want a warning about the tokens", got)
	}
	last := s.MustAcquire(unaffected, "d")
	s.MustRelease(unaffected, "d", last)
	must(s.client.Delete(s.Ctx, s.keys.clock()))
	later := openStore(t, Options{}, server.Addr)
	if token := later.MustAcquire(later.OpenSession(time.Minute), "d"); token <= last {
		t.Errorf("R19: token %d came after %d", token, last)
	}
}

func TestPassword(t *testing.T) {
	t.Parallel()
	server := ownServer(t)
	root := openStore(t, Options{User: "root", Password: "p"}, server.Addr) // before the cluster has users
	admin, ctx := root.client, root.Ctx
	for user, access := range map[string]clientv3.PermissionType{
		"root": clientv3.PermissionType(clientv3.PermReadWrite), "app": clientv3.PermissionType(clientv3.PermReadWrite), "viewer": clientv3.PermissionType(clientv3.PermRead),
	} {
		must(admin.UserAdd(ctx, user, "p"))
		must(admin.RoleAdd(ctx, user))
		must(admin.RoleGrantPermission(ctx, user, "simba/", "simba0", access))
		must(admin.UserGrantRole(ctx, user, user))
	}
	for range 100 { // tokens get an index that the restored cluster does not reach
		must(admin.Put(ctx, "other", ""))
	}
	must(admin.AuthEnable(ctx))

	var logins atomic.Int64
	count := grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, request, answer any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		if strings.HasSuffix(method, "/Authenticate") {
			logins.Add(1)
		}
		return invoke(ctx, method, request, answer, conn, options...)
	})
	app := openStore(t, Options{User: "app", Password: "p", DialOptions: []grpc.DialOption{count}}, server.Addr)
	session := app.OpenSession(maxLease)
	token, watch := app.MustAcquire(session, "a"), app.StartWatch("a")
	for range 5 {
		app.MustRenew(session)
	}
	viewer := openUndeclared(t, Options{User: "viewer", Password: "p"}, server.Addr)
	if _, err := viewer.Open(ctx, time.Minute, ""); !errors.Is(err, backend.ErrPermission) || !viewer.Holder("a").Held || !root.Holder("a").Held {
		t.Errorf("a user does not see the lease, or the viewer's session returned %v", err)
	}
	app.MustRelease(session, "a", token)
	if watch.Expect("a"); logins.Load() != 1 {
		t.Errorf("the store has logged in %d times", logins.Load())
	}

	canOpen := func() bool {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		_, err := app.Open(ctx, time.Minute, "")
		return err == nil
	}
	must(admin.UserChangePassword(ctx, "app", "other"))
	if _, err := app.Renew(ctx, session, 0, false); !errors.Is(err, backend.ErrPermission) {
		t.Errorf("with a wrong password: got %v", err)
	}
	must(admin.UserChangePassword(ctx, "app", "p"))
	drivertest.Eventually(t, "the password works again", canOpen)
	saveSnapshot(t, server, root)()
	drivertest.Eventually(t, "the store works after a restore", canOpen)
}

func TestOpenWithPasswordEndsWithItsContext(t *testing.T) {
	t.Parallel()
	silent := must(net.Listen("tcp", "127.0.0.1:0"))
	defer silent.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := Open(ctx, "etcd://u:p@"+silent.Addr().String()); !errors.Is(err, ErrConnection) {
		t.Errorf("got %v, want ErrConnection", err)
	}
}

// A proxy ends TLS in front of the server, and then changes its CA.
func TestCertificates(t *testing.T) {
	t.Parallel()
	address := sharedServer.For(t).Addr
	old, rotated := must(servers.NewCertificate()), must(servers.NewCertificate())
	defer old.Remove()
	defer rotated.Remove()
	listener := must(tls.Listen("tcp", "127.0.0.1:0", &tls.Config{NextProtos: []string{"h2"}, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(old.File, old.KeyFile)
		return &pair, err
	}}))
	defer listener.Close()
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			server := must(net.Dial("tcp", address))
			go func() { io.Copy(server, client); server.Close() }()
			go func() { io.Copy(client, server); client.Close() }()
		}
	}()
	network, ctx := must(proxy.New(listener.Addr().String())), drivertest.Context(t)
	defer network.Close()
	url := "etcd://u:p@" + network.Addr + "?tls=true&ca="
	if _, err := Open(ctx, url+rotated.File); !errors.As(err, new(*tls.CertificateVerificationError)) || ctx.Err() != nil {
		t.Fatalf("with a different CA: got %v, want the cause before the deadline", err)
	}
	s := must(Open(ctx, url+old.File))
	defer s.Close()
	must(0, errors.Join(os.Rename(rotated.File, old.File), os.Rename(rotated.KeyFile, old.KeyFile)))
	network.Cut()
	if _, err := s.Inspect(ctx, nil); err != nil {
		t.Errorf("after the rotation: %v", err)
	}
}

// Whatever a key contains, the parsers return values within their limits, or a short error.
func FuzzValues(f *testing.F) {
	for _, seed := range []string{"18446744073709551615", `{"offset":18446744073709551615}`, `{"lease":"-1s"}`, `{"lease":"` + strings.Repeat("x", 5000) + `"}`, `{"version":9007199254740992}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		check := func(valid bool, err error) {
			t.Helper()
			if err == nil && !valid || err != nil && len(err.Error()) > 2000 {
				t.Errorf("valid: %t, error: %v", valid, err)
			}
		}
		kvs := []*mvccpb.KeyValue{{Key: []byte("leases/a/S.0"), Value: value, ModRevision: 7}}
		e, err := parseEntry(kvs)
		check(e.token >= 7 && e.token <= backend.MaxToken, err)
		note, err := parseNote(kvs)
		check(note.Version <= backend.MaxToken && len(note.Text) <= backend.MaxNote, err)
		owners := make(map[string]*owner)
		err = readOwner(owners, "S", kvs)
		check(err == nil && owners["S"].lease > 0, err)
		clock := tokenClock{wall: func() int64 { return 1e15 }}
		stored, err := clock.learn(kvs, 0)
		check(true, err)
		next, _, err := clock.adjust(clock.state(), 7)
		check(next.Offset <= maxOffset && (clock.state().revision == 0 || next.Offset >= stored.Offset), err)
	})
}

func TestObserverHearsOfHandover(t *testing.T) {
	t.Parallel()
	s := testStore(t)
	owner := s.OpenSession(maxLease)
	token := s.MustAcquire(owner, "a")
	must(s.Acquire(s.Ctx, s.OpenSession(maxLease), []string{"a"}, backend.EachOrQueue))
	set := backend.NewNameSet()
	set.Update([]string{"a"}, nil)
	set.Observe("a")
	var reports atomic.Int64
	go s.Watch(t.Context(), set, func(...string) { reports.Add(1) })
	drivertest.Eventually(t, "the name is reported when it joins the set", func() bool { return reports.Load() == 1 })
	s.MustRelease(owner, "a", token)
	drivertest.Eventually(t, "the handover is reported", func() bool { return reports.Load() == 2 })
}
