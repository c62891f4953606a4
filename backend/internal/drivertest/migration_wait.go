package drivertest

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// CheckMigrationWaits checks that the migration of an empty store waits for the default lease
// duration and says so. A session with that lease then gets a grant, but one with a longer lease
// does not. newURL returns the URL of an unused store without max_lease.
func CheckMigrationWaits[S interface {
	backend.Driver
	io.Closer
}](t *testing.T, newURL func() string, open func(context.Context, string) (S, error), migrate MigrateURL) {
	const defaultLease = 15 * time.Second
	urls := map[time.Duration]string{defaultLease: newURL(), 5 * time.Minute: newURL()}
	var migrations sync.WaitGroup
	for _, url := range urls {
		migrations.Go(func() { migrate.wantWait(t, url, defaultLease) })
	}
	migrations.Wait()
	for lease, url := range urls {
		store, err := open(Context(t), url)
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		c := NewClient(t, store)
		if o := c.TryAcquire(c.OpenSession(lease), "a"); o.Won != (lease == defaultLease) {
			t.Errorf("after the migration, a session with a lease of %v got %+v", lease, o)
		}
	}
}

// wantWait checks that a migration waits for at least this time, and that later ones do not.
func (migrate MigrateURL) wantWait(t *testing.T, url string, least time.Duration) {
	var waits []time.Duration
	options := backend.MigrateOptions{OnWait: func(wait time.Duration) { waits = append(waits, wait) }}
	began := time.Now()
	_, err := migrate(t.Context(), url, options)
	if took := time.Since(began); err != nil || took < least || len(waits) == 0 || waits[0] > took+time.Second {
		t.Errorf("the migration announced %v, and returned %v after %v; want at least %v", waits, err, took, least)
	}
	for _, options.DryRun = range []bool{false, true} {
		waits = nil
		if m, err := migrate(t.Context(), url, options); err != nil || len(m.Steps) > 0 || len(waits) > 0 {
			t.Errorf("a further migration returned %q, %v, and announced %v", m.Steps, err, waits)
		}
	}
}
