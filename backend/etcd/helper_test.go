package etcd

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
)

// waitLimit limits how long a test waits for an expected event, even on a slow machine.
const waitLimit = time.Minute

// sharedServer and otherServer are independent servers for many tests.
var sharedServer, otherServer = servers.Share(startServer, noSync), servers.Share(startServer, noSync)

const noSync = "unsafe-no-fsync: true"

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(servers.StopAfter(m, sharedServer, otherServer))
}

var serverProgram = sync.OnceValues(func() (string, error) { return servers.Build("testserver", "testserver") })

// startServer starts a cluster with one member.
func startServer(settings ...string) (*servers.Server, error) {
	program, err := serverProgram()
	if err != nil {
		return nil, err
	}
	return servers.Etcd(program, settings...)
}

// startCluster starts a cluster with three members.
func startCluster(tb testing.TB) []*servers.Server {
	tb.Helper()
	program, err := serverProgram()
	servers.Check(tb, err)
	members, err := servers.EtcdCluster(program, 3, noSync)
	servers.Check(tb, err)
	tb.Cleanup(func() {
		for _, member := range members {
			if err := member.Stop(); err != nil {
				tb.Error(err)
			}
		}
	})
	return members
}

// namespaces counts the namespaces, so that each test gets a new one.
var namespaces atomic.Int64

func newNamespace() string { return fmt.Sprintf("test/%d", namespaces.Add(1)) }

// store is a Store with helpers that end the test if a call fails.
type store struct {
	*Store
	*drivertest.Client
}

// openStore opens a namespace, calls MigrateNew, so that it grants leases at once, and closes the store after the test.
func openStore(tb testing.TB, options Options, endpoints ...string) *store {
	tb.Helper()
	s := openUndeclared(tb, options, endpoints...)
	if err := s.MigrateNew(s.Ctx); err != nil {
		tb.Fatal(err)
	}
	return s
}

// openUndeclared opens a namespace without MigrateNew.
func openUndeclared(tb testing.TB, options Options, endpoints ...string) *store {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	s, err := New(ctx, endpoints, options)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { s.Close() })
	return &store{s, drivertest.NewClient(tb, s)}
}

// testStore opens a new namespace of sharedServer.
func testStore(tb testing.TB) *store {
	return openStore(tb, Options{Namespace: newNamespace()}, sharedServer.For(tb).Addr)
}
