package postgres

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

func ownPrimary(t *testing.T) *servers.Server {
	t.Helper()
	primary, err := servers.Postgres()
	servers.Check(t, err)
	t.Cleanup(func() { primary.Stop() })
	return primary
}

// newStandby returns a standby that receives the commits of primary.
func newStandby(t *testing.T, primary *servers.Server) *servers.Server {
	t.Helper()
	standby, err := servers.PostgresReplica(primary)
	servers.Check(t, err)
	t.Cleanup(func() { standby.Stop() })
	return standby
}

// pair is a primary and its standby behind one address.
type pair struct {
	drivertest.Failover
	options   Options
	atStandby *testConn
}

// newPair lets a role without special rights use the tables if it must not call some functions.
func newPair(t *testing.T, synchronous bool, refused ...string) pair {
	primary := ownPrimary(t)
	_, options := newSchema(t, primary)
	user := "postgres"
	for _, function := range refused {
		user = "app"
		connect(t, primary).MustExec("REVOKE EXECUTE ON FUNCTION " + function + " FROM PUBLIC")
	}
	connect(t, primary).MustExec(options.expand(`CREATE ROLE app LOGIN; GRANT USAGE ON SCHEMA {{schema}} TO app;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {{schema}} TO app`))
	if len(refused) > 0 {
		connect(t, primary).MustExec(options.expand("UPDATE {{schema}}.forgotten SET origin = NULL")) // as the owner has seen it
	}
	standby, front := newStandby(t, primary), drivertest.NewProxy(t, primary.Addr)
	atPrimary, atStandby := connect(t, primary), connect(t, standby)
	if synchronous {
		atPrimary.MustExec("ALTER SYSTEM SET synchronous_standby_names = '*'")
		atPrimary.MustExec("SELECT pg_reload_conf()")
		drivertest.Eventually(t, "the standby is synchronous", func() bool {
			return atPrimary.QueryNumber("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'") == 1
		})
	}
	url := strings.Replace(throughProxy(front, options), "postgres@", user+"@", 1)
	return pair{options: options, atStandby: atStandby, Failover: drivertest.Failover{
		Open: func(t *testing.T) *drivertest.Client { return openStore(t, url).Client },
		Promote: func(t *testing.T) {
			drivertest.Eventually(t, "the standby has all commits", func() bool {
				return atPrimary.QueryNumber("SELECT count(*) FROM pg_stat_replication WHERE flush_lsn >= pg_current_wal_flush_lsn()") == 1
			})
			primary.Kill()
			atStandby.MustExec("SELECT pg_promote()")
			front.Redirect(standby.Addr)
		},
		Age: func(t *testing.T, d time.Duration) {
			atStandby.MustExec(options.expand(`UPDATE {{schema}}.forgotten
				SET origin = origin || jsonb_build_object('lost_at', (origin->>'lost_at')::timestamptz - $1::interval)`), d)
		},
		Expire: func(t *testing.T, session string, ago time.Duration) {
			atStandby.MustExec(options.expand("UPDATE {{schema}}.session SET expires_at = now() - $2::interval WHERE id = $1"), session, ago)
		},
	}}
}

func TestPromotionWithholdsGrants(t *testing.T) {
	t.Parallel()
	newPair(t, false).WantWithholding(t)
}

func TestRenewedSessionDoesNotProlongTheWait(t *testing.T) {
	t.Parallel()
	newPair(t, false).WantOwnDuration(t)
}

// A client cannot tell whether the promoted standby was the synchronous one.
func TestPromotionWithholdsBesideASynchronousStandby(t *testing.T) {
	t.Parallel()
	newPair(t, true).WantOwnDuration(t)
}

func TestLossIsReportedWithItsTime(t *testing.T) {
	t.Parallel()
	newPair(t, false).WantDatedLoss(t)
}

func TestExpiredSessionDoesNotProlongTheWait(t *testing.T) {
	t.Parallel()
	newPair(t, false).WantOnlyLiveSessions(t)
}

func TestLostSessionDoesNotEndTheWait(t *testing.T) {
	t.Parallel()
	newPair(t, false).WantWaitAfterALostSession(t)
}

func TestPromotionIsNoticedWithoutSomeFunctions(t *testing.T) {
	t.Parallel()
	for function, hidesTimeline := range map[string]bool{
		"pg_current_wal_lsn()": false, "pg_control_system()": false, "pg_control_checkpoint()": false, "pg_walfile_name(pg_lsn)": true,
	} {
		t.Run(function, func(t *testing.T) {
			p := newPair(t, false, function)
			p.WantOwnDuration(t)
			c := p.Open(t)
			findings, err := c.Driver.(backend.Diagnoser).Diagnose(c.Ctx)
			isDetection := func(f backend.Finding) bool { return f.Check == "detection" }
			if err != nil || slices.ContainsFunc(findings, isDetection) != hidesTimeline {
				t.Errorf("got %+v, %v", findings, err)
			}
		})
	}
}

// No client comes until long after the promotion.
func TestWaitCountsFromThePromotion(t *testing.T) {
	t.Parallel()
	p := newPair(t, false)
	p.Promote(t)
	p.atStandby.MustExec("CHECKPOINT")
	const lease = time.Second
	drivertest.Eventually(t, "a lease duration has passed", func() bool {
		return p.atStandby.QueryNumber("SELECT (now() > checkpoint_time + interval '2 s')::integer FROM pg_control_checkpoint()") == 1
	})
	c := p.Open(t)
	grant, err := c.Driver.Open(c.Ctx, lease, "")
	if err != nil || grant.SinceLoss < lease {
		t.Errorf("got %+v, %v, want a loss of at least %v ago", grant, err, lease)
	}
	if at := c.Driver.(*Store).granting.Load(); at == nil {
		t.Error("the store withholds grants")
	}
}

// The tables of v0.17 are usable, and their migration is no loss.
func TestMigrateRevision5(t *testing.T) {
	t.Parallel()
	url, app, _ := oldSchema(t, revision5)
	s := openStore(t, app)
	session := s.OpenSession(time.Hour)
	lease, note := backend.Lease{Name: "job", Token: s.MustAcquire(session, "job")}, backend.Note{Version: 1, Text: "done"}
	if _, _, err := s.PutNote(s.Ctx, session, lease, note); err != nil {
		t.Fatal(err)
	}
	wantSteps(t, url, "create the table rate_tally", "create the index rate_tally_removal", "replace the function origin_check",
		"create the function rate_tally_count", "create the function rate_tally_sweep", "record revision 7")
	if got := s.warningsAtOpen(); got["data"] != "" || s.note("job").Note != note {
		t.Errorf("got the warnings %q, and the note %+v", got, s.note("job"))
	}
	s.MustAcquire(session, "next")
}

func TestDoctorDoesNotTrustTheOldCheck(t *testing.T) {
	for _, c := range []configuration{{hidesTimeline: true}, {syncStandbys: "near"}} {
		c.hasOldCheck = true
		if f := c.failover(); f.Status != backend.Warning || !strings.Contains(f.Advice, "simba migrate") {
			t.Errorf("%+v: got %+v", c, f)
		}
	}
}

func TestBrokenConnectionIsNoticed(t *testing.T) {
	t.Parallel()
	db := ownPrimary(t)
	url, _ := newSchema(t, db)
	drivertest.WantBrokenConnection(t, openStore(t, url).Client, db.Kill)
}

// A session that only renews must date a failover too, or a later client would wait from its own start.
func TestRenewalAfterABrokenConnectionChecksTheOrigin(t *testing.T) {
	t.Parallel()
	url, _ := newSchema(t, ownPrimary(t))
	s := openStore(t, url)
	session := s.OpenSession(time.Hour)
	s.origin.doubt()
	s.MustRenew(session)
	drivertest.Eventually(t, "a check", func() bool { return !s.origin.isDoubted() })
}

// The statement that opens a session checks the origin, so the first note needs no further one.
func TestNewSessionPostponesTheCheckOfTheOrigin(t *testing.T) {
	t.Parallel()
	url, _ := newSchema(t, server.For(t))
	s := openStore(t, url)
	s.OpenSession(time.Hour)
	if s.origin.due() {
		t.Error("a check is due")
	}
}

func TestRestartCausesNoWait(t *testing.T) {
	t.Parallel()
	db := ownPrimary(t)
	url, _ := newSchema(t, db)
	drivertest.Failover{
		Open: func(t *testing.T) *drivertest.Client { return openStore(t, url).Client },
		Promote: func(t *testing.T) {
			db.Kill()
			servers.Check(t, db.Start(t.Context()))
		},
	}.WantNoWait(t)
}

// The standby has only the tables, so it knows nothing of the holder.
func TestPromotionBeforeTheFirstSession(t *testing.T) {
	t.Parallel()
	pair := newPair(t, false)
	pair.Promote(t)
	c := pair.Open(t)
	if o := c.TryAcquire(c.OpenSession(time.Hour), "name"); o.Withheld == 0 {
		t.Errorf("got %+v", o)
	}
}
