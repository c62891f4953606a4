package mysql

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// newFailover changes the id of one server, so its connections stay open, as behind some proxies.
// The matrix promotes real replicas.
func newFailover(t *testing.T, args ...string) (drivertest.Failover, *testConn) {
	url := newDatabase(t, ownServer(t, args...))
	admin := connect(t, url)
	return drivertest.Failover{
		Open:    func(t *testing.T) *drivertest.Client { return openStore(t, url).Client },
		Promote: func(*testing.T) { admin.MustExec("SET GLOBAL server_id = @@global.server_id + 1") },
		Age: func(_ *testing.T, d time.Duration) {
			admin.MustExec("UPDATE simba_origin SET lost_at = lost_at - ?", d.Microseconds())
		},
	}, admin
}

func TestPromotionWithholdsGrants(t *testing.T) {
	t.Parallel()
	f, _ := newFailover(t)
	f.WantWithholding(t)
}

func TestRenewedSessionDoesNotProlongTheWait(t *testing.T) {
	t.Parallel()
	f, _ := newFailover(t)
	f.WantOwnDuration(t)
}

func TestSynchronousReplicaCausesNoWait(t *testing.T) {
	t.Parallel()
	f, admin := newFailover(t)
	promote := f.Promote
	f.Promote = func(t *testing.T) {
		admin.MustExec("UPDATE simba_origin SET synchronous = TRUE") // TestReplicatedServer checks that record
		promote(t)
	}
	f.WantNoWait(t)
}

// A process that began before the migration must notice a later failover.
func TestReviewNoticesTheMigration(t *testing.T) {
	t.Parallel()
	url := newDatabase(t, ownServer(t))
	admin := connect(t, url)
	admin.MustExec("DROP TABLE simba_origin")
	admin.MustExec("ALTER TABLE simba_version COMMENT 'Simba revision 6, oldest client 0'")
	s := openStore(t, url)
	session := s.OpenSession(time.Hour)
	s.MustAcquire(session, "before")
	if f := s.finding("origin"); f.Status != backend.Warning {
		t.Errorf("before the migration: %+v", f)
	}
	mustMigrate(t, url)
	s.revision.Store(6) // doctor has read it
	s.reviewedAt.Store(new(time.Time))
	s.MustRenew(session)
	drivertest.Eventually(t, "the store knows the revision", func() bool { return s.revision.Load() == originRevision })
	admin.MustExec("SET GLOBAL server_id = @@global.server_id + 1")
	if o := s.TryAcquire(session, "after"); o.Withheld == 0 {
		t.Errorf("got %+v", o)
	}
}

func TestServerWithoutFlushIsNotDurable(t *testing.T) {
	t.Parallel()
	url := newDatabase(t, ownServer(t, "--innodb-flush-log-at-trx-commit=0"))
	s := openStore(t, url)
	grant, err := s.Open(s.Ctx, time.Hour, "")
	if err != nil || !errors.Is(grant.NotDurable, backend.ErrNotDurable) {
		t.Fatalf("got %+v, %v", grant, err)
	}
	for _, want := range []string{"innodb_flush_log_at_trx_commit", "durability=optional"} {
		if !strings.Contains(grant.NotDurable.Error(), want) {
			t.Errorf("%q lacks %q", grant.NotDurable, want)
		}
	}
	accepting := openStore(t, url+"?durability=optional")
	if r := accepting.MustRenew(accepting.OpenSession(time.Hour)); r.NotDurable != nil {
		t.Errorf("with the parameter: %v", r.NotDurable)
	}
	if _, err := Open(s.Ctx, url+"?durability=no"); !errors.Is(err, backend.ErrURL) {
		t.Errorf("an invalid value: %v", err)
	}

	connect(t, url).MustExec("SET GLOBAL innodb_flush_log_at_trx_commit = 2")
	if s.MustRenew(grant.Session).NotDurable == nil {
		t.Error("a renewal has read the setting before that was due")
	}
	s.reviewedAt.Store(new(time.Time))
	drivertest.Eventually(t, "a renewal has the new setting", func() bool { return s.MustRenew(grant.Session).NotDurable == nil })
}
