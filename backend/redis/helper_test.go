package redis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/servers"
)

// waitLimit limits how long a test waits for an expected event.
const waitLimit = 30 * time.Second

// shared is a server for tests that do not change its state or configuration.
var shared = servers.Share(servers.Redis)

func TestMain(m *testing.M) { goleak.VerifyTestMain(servers.StopAfter(m, shared)) }

// startServer starts a server for one test.
func startServer(tb testing.TB, args ...string) *servers.Server {
	tb.Helper()
	server, err := servers.Redis(args...)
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
	tb  testing.TB
	ctx context.Context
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
	return &store{s, tb, ctx}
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

func (s *store) mustOpen(lease time.Duration) string {
	s.tb.Helper()
	grant, err := s.Open(s.ctx, lease, "label")
	if err != nil {
		s.tb.Fatal(err)
	}
	return grant.Session
}

// mustOpenExpiring opens a session that holds a name and expires after 20 ms.
func (s *store) mustOpenExpiring(name string) (session string) {
	s.tb.Helper()
	eventually(s.tb, "a short session has acquired "+name, func() bool {
		session = s.mustOpen(20 * time.Millisecond)
		outcomes, err := s.Acquire(s.ctx, session, []string{name}, backend.Each)
		return err == nil && outcomes[0].Won // the session may expire before the call
	})
	return session
}

// mustTry tries to acquire one name and returns the outcome.
func (s *store) mustTry(session, name string) backend.Outcome {
	s.tb.Helper()
	outcomes, err := s.Acquire(s.ctx, session, []string{name}, backend.Each)
	if err != nil {
		s.tb.Fatal(err)
	}
	return outcomes[0]
}

// mustAcquire acquires one name and returns its token.
func (s *store) mustAcquire(session, name string) uint64 {
	s.tb.Helper()
	o := s.mustTry(session, name)
	if !o.Won {
		s.tb.Fatalf("%q was not acquired; its holder is %+v", name, o.Holder)
	}
	return o.Token
}

// mustAcquireAll acquires all of the names, in batches.
func (s *store) mustAcquireAll(session string, names ...string) []backend.Lease {
	s.tb.Helper()
	var leases []backend.Lease
	for len(names) > 0 {
		n := min(len(names), backend.MaxBatch)
		outcomes, err := s.Acquire(s.ctx, session, names[:n], backend.AllOrNone)
		if err != nil {
			s.tb.Fatal(err)
		}
		for _, o := range outcomes {
			if !o.Won {
				s.tb.Fatalf("%q was not acquired; its holder is %+v", o.Name, o.Holder)
			}
			leases = append(leases, backend.Lease{Name: o.Name, Token: o.Token})
		}
		names = names[n:]
	}
	return leases
}

func (s *store) mustRenew(session string) backend.Renewal {
	s.tb.Helper()
	r, err := s.Renew(s.ctx, session, 0, true)
	if err != nil {
		s.tb.Fatal(err)
	}
	return r
}

func (s *store) mustRelease(session, name string, token uint64) {
	s.tb.Helper()
	if err := s.Release(s.ctx, session, []backend.Lease{{Name: name, Token: token}}); err != nil {
		s.tb.Fatal(err)
	}
}

func (s *store) holder(name string) backend.Holder {
	s.tb.Helper()
	holders, err := s.Inspect(s.ctx, []string{name})
	if err != nil {
		s.tb.Fatal(err)
	}
	return holders[0]
}

// expectExpired checks that a session has ended.
func (s *store) expectExpired(session string) {
	s.tb.Helper()
	if _, err := s.Renew(s.ctx, session, 0, true); !errors.Is(err, backend.ErrExpired) {
		s.tb.Fatalf("Renew returned %v, want ErrExpired", err)
	}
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

// eventually waits until a condition is true.
func eventually(tb testing.TB, what string, condition func() bool) {
	tb.Helper()
	for end := time.Now().Add(waitLimit); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			tb.Fatalf("timeout after %v: waiting until %s", waitLimit, what)
		}
	}
}

func testNames(n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("orders:%d", i)
	}
	return names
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
