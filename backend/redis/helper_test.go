package redis

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
)

// waitLimit limits how long a test waits for an expected event.
const waitLimit = 30 * time.Second

// shared is a server for tests that do not change its state or configuration.
var shared = servers.Share(servers.Redis)

func TestMain(m *testing.M) { goleak.VerifyTestMain(servers.StopAfter(m, shared)) }

// startServer starts a server for one test.
func startServer(tb testing.TB, args ...string) *servers.Server {
	tb.Helper()
	server, err := servers.Redis(append([]string{"--appendonly", "no"}, args...)...)
	servers.Check(tb, err)
	tb.Cleanup(func() {
		if err := server.Stop(); err != nil {
			tb.Error(err)
		}
	})
	return server
}

var namespaces atomic.Int64

// newNamespace returns a namespace that no other test uses.
func newNamespace() string { return fmt.Sprintf("test-%d", namespaces.Add(1)) }

// namespaceURL returns the URL of a namespace.
func namespaceURL(server *servers.Server, namespace string) string {
	return server.URL + "?namespace=" + namespace
}

// store is a Store with helpers that end the test if a call fails.
type store struct {
	*Store
	*drivertest.Client
}

// openStore opens a store and closes it after the test.
func openStore(tb testing.TB, url string) *store {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	tb.Cleanup(cancel)
	s, err := Open(ctx, url)
	if err != nil {
		tb.Fatal(err)
	}
	return wrapStore(tb, s)
}

func wrapStore(tb testing.TB, s *Store) *store {
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	tb.Cleanup(cancel)
	tb.Cleanup(func() {
		if err := s.Close(); err != nil {
			tb.Error(err)
		}
	})
	return &store{s, &drivertest.Client{Driver: s, TB: tb, Ctx: ctx}}
}

// allowGrants ends the time without grants that follows the first use of a namespace, a restart or a failover.
func allowGrants(tb testing.TB, c goredis.Scripter, namespace string) {
	tb.Helper()
	const script = `return redis.call('HSET', KEYS[1], '#before', 0,
		'#granting', string.match(redis.call('INFO', 'replication'), 'master_replid:%w+'))`
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	if err := c.Eval(ctx, script, []string{"{" + namespace + "}:leases"}).Err(); err != nil {
		tb.Fatal(err)
	}
}

// testStore opens a store in a new namespace of the shared server, which grants leases at once.
func testStore(tb testing.TB) *store {
	tb.Helper()
	return openGranting(tb, shared.For(tb), newNamespace())
}

// openGranting opens a store in a namespace after allowGrants.
func openGranting(tb testing.TB, server *servers.Server, namespace string) *store {
	tb.Helper()
	allowGrants(tb, rawClient(tb, server), namespace)
	return openStore(tb, namespaceURL(server, namespace))
}

// mustOpenExpiring opens a session that holds a name and expires after 20 ms.
func (s *store) mustOpenExpiring(name string) (session string) {
	s.TB.Helper()
	drivertest.Eventually(s.TB, "a short session has acquired "+name, func() bool {
		session = s.OpenSession(20 * time.Millisecond)
		outcomes, err := s.Acquire(s.Ctx, session, []string{name}, backend.Each)
		return err == nil && outcomes[0].Won // the session may expire before the call
	})
	return session
}

// timeoutContext returns a context for one call that must end before waitLimit.
func timeoutContext(tb testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	tb.Cleanup(cancel)
	return ctx
}

// rawClient returns a go-redis client for the server.
func rawClient(tb testing.TB, server *servers.Server) *goredis.Client {
	c := goredis.NewClient(&goredis.Options{Addr: server.Addr, ContextTimeoutEnabled: true})
	tb.Cleanup(func() { c.Close() })
	return c
}

// expectError fails the test unless err contains each of the words.
func expectError(tb testing.TB, err error, words ...string) {
	tb.Helper()
	for _, word := range words {
		if err == nil || !strings.Contains(err.Error(), word) {
			tb.Errorf("the error does not contain %q: %v", word, err)
		}
	}
}
