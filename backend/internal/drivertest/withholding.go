package drivertest

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// CheckNewStore checks MigrateURL, max_lease and the common errors of a store that withholds leases
// at first. url is that of an unused store, and ends where a further parameter can follow.
func CheckNewStore[S interface {
	backend.Driver
	backend.Diagnoser
	io.Closer
}](t *testing.T, url string, open func(context.Context, string) (S, error),
	migrateURL MigrateURL,
) {
	ctx := Context(t)
	if _, err := open(ctx, url+"max_lease=90"); !errors.Is(err, backend.ErrURL) {
		t.Errorf("max_lease without a unit: got %v, want ErrURL", err)
	}
	url += "max_lease=4m"
	migrate := func(dryRun bool) []string {
		t.Helper()
		m, err := migrateURL(ctx, url, backend.MigrateOptions{DryRun: dryRun, New: true})
		if err != nil {
			t.Fatal(err)
		}
		return m.Steps
	}
	if first, second := migrate(true), migrate(true); len(first) < 2 || !slices.Equal(first, second) {
		t.Errorf("two dry runs list %q and %q", first, second)
	}
	store, err := open(ctx, url)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if _, err := store.Open(ctx, 5*time.Minute, ""); !errors.Is(err, backend.ErrURL) {
		t.Errorf("a lease above max_lease: got %v, want ErrURL", err)
	}
	c := NewClient(t, store)
	session := c.OpenSession(time.Minute)
	if o := c.TryAcquire(session, "a"); o.Withheld < 3*time.Minute || o.Withheld > 4*time.Minute {
		t.Errorf("got %+v, want the lease withheld for max_lease", o)
	}
	short, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	_, err = migrateURL(short, url, backend.MigrateOptions{})
	if withheld, ok := errors.AsType[*backend.WithheldError](err); !ok || withheld.For < 3*time.Minute || withheld.For > 4*time.Minute {
		t.Errorf("a migration with a deadline before max_lease returned %v, want a WithheldError for that time", err)
	}
	if o := c.TryAcquire(session, "a"); o.Withheld == 0 {
		t.Errorf("got %+v after that migration, want the lease withheld", o)
	}
	if planned, done, again := migrate(true), migrate(false), migrate(false); len(done) != 1 || !slices.Equal(planned, done) || len(again) > 0 {
		t.Errorf("a dry run lists %q, the migration %q, and the next one %q", planned, done, again)
	}
	c.MustAcquire(session, "a")
	findings, err := store.Diagnose(ctx)
	// These two depend on the server's settings, and each store has its own tests for them.
	findings = slices.DeleteFunc(findings, func(f backend.Finding) bool { return f.Check == "crash" || f.Check == "failover" })
	if err != nil || len(findings) < 2 || slices.ContainsFunc(findings, func(f backend.Finding) bool { return f.Status != backend.OK }) {
		t.Errorf("Diagnose returned %+v, %v", findings, err)
	}
	store.Close()
	for call, err := range c.CallAll(session, backend.Lease{Name: "a", Token: 1}) {
		if !errors.Is(err, backend.ErrClosed) {
			t.Errorf("%s after Close returned %v, want ErrClosed", call, err)
		}
	}
}

// Statuses returns the status of each check of a store.
func Statuses(tb testing.TB, store backend.Diagnoser) map[string]backend.Status {
	tb.Helper()
	findings, err := store.Diagnose(Context(tb))
	if err != nil {
		tb.Fatal(err)
	}
	statuses := make(map[string]backend.Status)
	for _, f := range findings {
		statuses[f.Check] = f.Status
	}
	return statuses
}
