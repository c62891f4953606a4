package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/servers"
)

// startStore starts a store for a test.
func startStore(t *testing.T, name string, c config) *store {
	s, err := startPrepared(t.Context(), c, name)
	servers.Check(t, err)
	t.Cleanup(func() { must(t, s.stop()) })
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openOne opens a client that is closed when the test ends.
func openOne(t *testing.T, l library, o options) lockFunc {
	c, err := l.open(t.Context(), o)
	must(t, err)
	t.Cleanup(func() { must(t, c.close()) })
	return c.lock
}

func mustWait(t *testing.T, lock lockFunc, name string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := lock(ctx, name); err == nil || ctx.Err() == nil {
		t.Fatalf("lock of the held name %s returned %v, want it to wait", name, errors.Join(err, ctx.Err()))
	}
}

// A table that does not exclude would be fast, and its figures would mean nothing.
func TestTableIsALock(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"sqlite", "postgres", "mariadb"} {
		t.Run(name, func(t *testing.T) {
			ctx, s := t.Context(), startStore(t, name, config{})
			table, long := s.libraries[len(s.libraries)-1], s.options()
			short := long
			long.lease, short.lease = time.Hour, time.Second
			first, second := openOne(t, table, short), openOne(t, table, long)

			unlockExpired, err := first(ctx, "a")
			must(t, err)
			unlock, err := second(ctx, "a")
			must(t, err)
			if err := unlockExpired(ctx); err == nil || !strings.Contains(err.Error(), "another owner") {
				t.Errorf("unlock after the expiry returned %v, want another owner", err)
			}
			mustWait(t, first, "a")
			must(t, unlock(ctx))
			must(t, lockOnce(ctx, first, "a", 0))

			if name == "postgres" { // the only server that comes with its command-line client
				script := openOne(t, s.commands[1], long)
				must(t, lockOnce(ctx, script, "b", 0))
				_, err := second(ctx, "b")
				must(t, err)
				mustWait(t, script, "b")
			}
		})
	}
}
