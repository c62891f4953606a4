package postgres

import (
	"testing"
	"time"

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

// newPair returns a primary and its standby behind one address.
func newPair(t *testing.T, synchronous bool) drivertest.Failover {
	primary := ownPrimary(t)
	_, options := newSchema(t, primary)
	standby, front := newStandby(t, primary), drivertest.NewProxy(t, primary.Addr)
	atPrimary, atStandby := connect(t, primary), connect(t, standby)
	if synchronous {
		atPrimary.MustExec("ALTER SYSTEM SET synchronous_standby_names = '*'")
		atPrimary.MustExec("SELECT pg_reload_conf()")
		drivertest.Eventually(t, "the standby is synchronous", func() bool {
			return atPrimary.QueryNumber("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'") == 1
		})
	}
	return drivertest.Failover{
		Open: func(t *testing.T) *drivertest.Client { return openStore(t, throughProxy(front, options)).Client },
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
	}
}

func TestPromotionWithholdsGrants(t *testing.T) {
	t.Parallel()
	newPair(t, false).WantWithholding(t)
}

func TestRenewedSessionDoesNotProlongTheWait(t *testing.T) {
	t.Parallel()
	newPair(t, false).WantOwnDuration(t)
}

func TestSynchronousStandbyCausesNoWait(t *testing.T) {
	t.Parallel()
	newPair(t, true).WantNoWait(t)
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
