package sqlite

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testmachine"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
)

func TestMain(m *testing.M) {
	if role := os.Getenv(roleVariable); role != "" {
		os.Exit(runRole(role))
	}
	testmachine.UsePlainSettings()
	goleak.VerifyTestMain(m)
}

// testTimeout is how long a test waits for a condition that must become true.
const testTimeout = 30 * time.Second

// testClock is a clock, with a wall clock, that only advance moves.
type testClock struct{ now atomic.Int64 }

func (c *testClock) Now() actor.Instant      { return actor.Instant(c.now.Load()) }
func (c *testClock) advance(d time.Duration) { c.now.Add(int64(d)) }
func (c *testClock) wall() time.Time         { return time.Unix(1_800_000_000, c.now.Load()) }

func (c *testClock) environment() environment {
	return environment{clock: c, wall: c.wall, networkFileSystem: func(string) (string, error) { return "", nil }}
}

// systemEnvironment returns the environment that Open uses.
func systemEnvironment() environment {
	clock, err := sharedClock()
	if err != nil {
		panic(err)
	}
	return environment{clock: clock, wall: time.Now, networkFileSystem: networkFileSystem}
}

// testStore is a store with methods that end the test if the call fails.
type testStore struct {
	*Store
	*drivertest.Client
}

// openStore opens a store and closes it at the end of the test.
func openStore(tb testing.TB, path string, env environment) *testStore {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	tb.Cleanup(cancel)
	s, err := open(ctx, path, env)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := s.Close(); err != nil {
			tb.Error(err)
		}
	})
	return &testStore{s, &drivertest.Client{Driver: s, TB: tb, Ctx: ctx}}
}

// newStore opens a store in a new file.
func newStore(tb testing.TB, env environment) *testStore {
	tb.Helper()
	return openStore(tb, filepath.Join(tb.TempDir(), "leases.db"), env)
}

// rawConn returns another connection to the store's file.
func (s *testStore) rawConn() *conn {
	s.TB.Helper()
	return testConn(s.TB, s.path)
}

// testConn opens a connection to the file at path, and closes it at the end of the test.
func testConn(tb testing.TB, path string) *conn {
	tb.Helper()
	c, err := dial(path, "rwc")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { c.close() })
	return c
}

// mustRun runs statements one after the other.
func (c *conn) mustRun(tb testing.TB, statements ...string) {
	tb.Helper()
	for _, s := range statements {
		if err := c.run(s); err != nil {
			tb.Fatalf("%s: %v", s, err)
		}
	}
}

// queryNumber returns the number that a query selects.
func (c *conn) queryNumber(tb testing.TB, query string) (n int64) {
	tb.Helper()
	if err := c.query(func(r row) { n = r.number(0) }, query); err != nil {
		tb.Fatalf("%s: %v", query, err)
	}
	return n
}

// expectErr checks that err matches want.
func (s *testStore) expectErr(err, want error) {
	s.TB.Helper()
	if !errors.Is(err, want) {
		s.TB.Fatalf("got the error %v, want %v", err, want)
	}
}
