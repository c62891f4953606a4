package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"go.uber.org/goleak"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
)

// waitLimit limits how long a test waits for an expected event, even on a slow machine.
const waitLimit = time.Minute

// sharedServer and otherServer are independent single servers for many tests. They allow session timeouts that are longer than a
// test on a slow machine.
var sharedServer, otherServer = servers.Share(servers.ZooKeeper, longSessions, "enforceQuota=true"),
	servers.Share(servers.ZooKeeper, longSessions)

// durableServer waits for the disk after each write, as servers outside of tests do.
var durableServer = servers.Share(servers.ZooKeeper, "forceSync=yes")

const longSessions = "maxSessionTimeout=600000"

func TestMain(m *testing.M) {
	drivertest.Patience = waitLimit
	goleak.VerifyTestMain(servers.StopAfter(m, sharedServer, otherServer, durableServer))
}

// namespaces counts the namespaces, so that each test gets a new one.
var namespaces atomic.Int64

func newNamespace() string { return fmt.Sprintf("/simba-%d", namespaces.Add(1)) }

// store is a Store with helpers that end the test if a call fails.
type store struct {
	*Store
	*drivertest.Client
}

// openStore opens a namespace, calls MigrateNew, so that it grants leases at once, and closes the store after the test.
func openStore(tb testing.TB, addresses []string, options Options) *store {
	tb.Helper()
	s := openUndeclared(tb, addresses, options)
	if err := s.MigrateNew(s.Ctx); err != nil {
		tb.Fatal(err)
	}
	return s
}

// openUndeclared opens a namespace without MigrateNew.
func openUndeclared(tb testing.TB, addresses []string, options Options) *store {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	tb.Cleanup(cancel)
	s, err := New(ctx, addresses, options)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { s.Close() })
	return &store{s, &drivertest.Client{Driver: s, TB: tb, Ctx: ctx}}
}

// testStore opens a new namespace of sharedServer.
func testStore(tb testing.TB) *store {
	return openStore(tb, []string{sharedServer.For(tb).Addr}, Options{Namespace: newNamespace()})
}

// renewUntilAnswered repeats a renewal that failed with ErrConnection.
func (s *store) renewUntilAnswered(session string, known uint64, full bool) backend.Renewal {
	s.TB.Helper()
	for {
		r, err := s.Renew(s.Ctx, session, known, full)
		if err == nil {
			return r
		}
		if s.Ctx.Err() != nil || !errors.Is(err, ErrConnection) {
			s.TB.Fatal(err)
		}
	}
}

// awaitBackground waits until the background work of earlier calls has ended, such as the sweep that each Open starts.
func (s *store) awaitBackground() { s.lifetime.Wait() }

// rawClient returns a client of the library, to change nodes like an operator.
func (s *store) rawClient() *zk.Conn {
	s.TB.Helper()
	c, _, err := zk.Connect(s.servers, 10*time.Second, zk.WithLogger(discardLogger{}))
	if err != nil {
		s.TB.Fatal(err)
	}
	s.TB.Cleanup(c.Close)
	return c
}

// children returns the sorted children of a node.
func (s *store) children(c *zk.Conn, path string) []string {
	s.TB.Helper()
	names, _, err := c.Children(path)
	if err != nil {
		s.TB.Fatal(err)
	}
	slices.Sort(names)
	return names
}

// entryPath returns the path of the entry of a session that has acquired a free name.
func (s *store) entryPath(name, session string) string {
	return s.tree.entry(name, firstEntry(session))
}
