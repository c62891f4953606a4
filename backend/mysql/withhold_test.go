package mysql

import (
	"context"
	"errors"
	"strings"
	"sync"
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
		Expire: func(_ *testing.T, session string, ago time.Duration) {
			admin.MustExec("UPDATE simba_session SET expires_at = expires_at - lease - ? WHERE id = ?", ago.Microseconds(), session)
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

// v0.17 records that the primary is semi-synchronous. A different replica may have been promoted.
func TestPromotionWithholdsBesideASynchronousReplica(t *testing.T) {
	t.Parallel()
	f, admin := newFailover(t)
	admin.MustExec("UPDATE simba_origin SET synchronous = TRUE")
	f.WantOwnDuration(t)
}

func TestLossIsReportedWithItsTime(t *testing.T) {
	t.Parallel()
	f, _ := newFailover(t)
	f.WantDatedLoss(t)
}

func TestExpiredSessionDoesNotProlongTheWait(t *testing.T) {
	t.Parallel()
	f, _ := newFailover(t)
	f.WantOnlyLiveSessions(t)
}

func TestLostSessionDoesNotEndTheWait(t *testing.T) {
	t.Parallel()
	f, _ := newFailover(t)
	f.WantWaitAfterALostSession(t)
}

// A database that was loaded from a dump has tokens from before its tables and procedures.
func TestRestoreIsALoss(t *testing.T) {
	t.Parallel()
	const old = "1500000000000000" // in 2017
	for name, c := range map[string]struct {
		data   string
		isLoss bool
	}{
		"new tables":         {"DO 0", false},
		"an old lease":       {"INSERT INTO simba_lease (name, token) VALUES ('a', " + old + ")", true},
		"an old swept lease": {"UPDATE simba_floor SET token = " + old, true},
	} {
		t.Run(name, func(t *testing.T) {
			url := newDatabase(t, server.For(t))
			connect(t, url).MustExec(c.data)
			s := openStore(t, url)
			s.TryAcquire(s.OpenSession(time.Hour), "b")
			connect(t, url).MustExec("UPDATE simba_session SET expires_at = expires_at - 60000000") // as in the dump
			grant, err := s.Open(s.Ctx, time.Minute, "")
			o := s.TryAcquire(grant.Session, "c")
			if err != nil || (grant.SinceLoss > 0) != c.isLoss || (o.Withheld > 0) != c.isLoss || o.Withheld > time.Minute {
				t.Errorf("got %+v, %v and %+v", grant, err, o)
			}
		})
	}
}

func TestOptimizedTablesAreNoLoss(t *testing.T) {
	t.Parallel()
	url := newDatabase(t, server.For(t))
	s, admin := openStore(t, url), connect(t, url)
	token := s.MustAcquire(s.OpenSession(time.Hour), "a")
	drivertest.Eventually(t, "the second of that token is over", func() bool {
		return admin.QueryNumber("SELECT UNIX_TIMESTAMP()") > int64(token/1e6)+1
	})
	admin.MustExec("OPTIMIZE TABLE simba_session")
	s.MustAcquire(s.OpenSession(time.Hour), "b")
}

func TestBrokenConnectionIsNoticed(t *testing.T) {
	t.Parallel()
	db := ownServer(t)
	drivertest.WantBrokenConnection(t, openStore(t, newDatabase(t, db)).Client, db.Kill)
}

// watchedContext reports when a call first waits for it.
type watchedContext struct {
	context.Context
	onWait func()
}

func (c watchedContext) Done() <-chan struct{} {
	c.onWait()
	return c.Context.Done()
}

// Without a further renewal, the store would have no connection to watch.
func TestRetiredConnectionAsksForARenewal(t *testing.T) {
	t.Parallel()
	s := openStore(t, newDatabase(t, ownServer(t)))
	s.MustRenew(s.OpenSession(time.Hour))
	ctx, cancel := context.WithTimeout(s.Ctx, 20*time.Second)
	defer cancel()
	retire := sync.OnceFunc(func() { s.renewPool.SetConnMaxLifetime(time.Nanosecond) })
	if err := s.AwaitBrokenConnection(watchedContext{ctx, retire}); err != nil {
		t.Error(err)
	}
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
	drivertest.Eventually(t, "the store knows the revision", func() bool { return s.revision.Load() == int64(format.Revision) })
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

// A session that only renews must date a failover too, or a later client would wait from its own start.
func TestRenewalAfterABrokenConnectionReviewsTheServer(t *testing.T) {
	t.Parallel()
	s := openStore(t, newDatabase(t, ownServer(t)))
	session := s.OpenSession(time.Hour)
	began := time.Now()
	s.doubtServer()
	s.MustRenew(session)
	drivertest.Eventually(t, "a review", func() bool { return s.reviewedAt.Load().After(began) })
}
