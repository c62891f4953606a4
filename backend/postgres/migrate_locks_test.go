package postgres

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/internal/sqlstore"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// ownDatabase returns an empty database, because all schemas of one share the lock for migrations.
func ownDatabase(t *testing.T) (url string, conn *testConn) {
	db, name := server.For(t), fmt.Sprint("own_", schemas.Add(1))
	connect(t, db).MustExec("CREATE DATABASE " + name)
	url = strings.Replace(db.URL, "/postgres?", "/"+name+"?", 1)
	return url, &testConn{connectURL(t, url), t}
}

func startMigration(ctx context.Context, url string) <-chan error {
	ended := make(chan error, 1)
	go func() {
		_, err := MigrateURL(ctx, url, backend.MigrateOptions{})
		ended <- err
	}()
	return ended
}

// delayLastStep makes a migration sleep while it holds all its locks.
func (c *testConn) delayLastStep(d time.Duration) {
	c.MustExec(fmt.Sprintf(`CREATE FUNCTION delay() RETURNS event_trigger LANGUAGE plpgsql
			AS 'BEGIN PERFORM pg_sleep(%f); END';
		CREATE EVENT TRIGGER delay ON ddl_command_end WHEN TAG IN ('COMMENT') EXECUTE FUNCTION delay()`, d.Seconds()))
}

func TestMigrationWithNothingToDoTakesNoLock(t *testing.T) {
	t.Parallel()
	url, conn := ownDatabase(t)
	mustMigrate(t, url)
	conn.MustExec("SELECT pg_advisory_lock(x'53494d42'::bigint)")
	wantSteps(t, url)
	conn.MustExec("COMMENT ON TABLE simba.version IS 'Simba revision 99, oldest client 1'")
	wantSteps(t, url)
}

func TestWaitingMigrationLocksNoTable(t *testing.T) {
	t.Parallel()
	url, conn := ownDatabase(t)
	conn.MustExec(revision4)
	conn.MustExec("SELECT pg_advisory_lock(x'53494d42'::bigint)")
	ended := startMigration(drivertest.Context(t), url)
	drivertest.Eventually(t, "the migration waits", func() bool {
		return conn.QueryNumber(`SELECT count(*) FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event = 'advisory'`) == 1
	})
	conn.MustExec("BEGIN; LOCK simba.version, simba.forgotten NOWAIT; COMMIT; SELECT pg_advisory_unlock_all()")
	servers.Check(t, <-ended)
}

func TestServerEndsASilentMigration(t *testing.T) {
	t.Parallel()
	url, conn := ownDatabase(t)
	conn.MustExec(revision4)
	addr := server.For(t).Addr
	network, err := proxy.New(addr)
	servers.Check(t, err)
	defer network.Close()
	hold := network.HoldNextRequest("COMMENT ON TABLE")
	defer hold.Release()
	silent := startMigration(t.Context(), strings.Replace(url, addr, network.Addr, 1))
	select {
	case <-hold.Caught:
	case err := <-silent:
		t.Fatalf("the migration has ended before its last step: %v", err)
	}
	mustMigrate(t, url)
	wantSteps(t, url)
	openStore(t, url).WantWorking()
}

func TestServerLetsASlowStepFinish(t *testing.T) {
	t.Parallel()
	url, conn := ownDatabase(t)
	conn.delayLastStep(sqlstore.MaxSilence + time.Second)
	begun := time.Now()
	mustMigrate(t, url)
	if took := time.Since(begun); took <= sqlstore.MaxSilence {
		t.Errorf("the migration took %v, so no step was slow", took)
	}
}

func TestAbandonedMigrationBlocksNoClient(t *testing.T) {
	t.Parallel()
	db := ownServer(t)(servers.Postgres())
	conn := connect(t, db)
	conn.MustExec(revision4)
	conn.delayLastStep(time.Hour)
	urls := []string{db.URL}
	if conn.QueryNumber("SELECT current_setting('server_version_num')::int") >= 140000 { // see watchClient
		urls = append(urls, ownServer(t)(servers.PgBouncer(db)).URL)
	}
	sleeps := func() bool {
		return conn.QueryNumber("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") > 0
	}
	for _, url := range urls {
		ctx, cancel := context.WithCancel(t.Context())
		ended := startMigration(ctx, url)
		drivertest.Eventually(t, "the last step runs", sleeps)
		cancel()
		<-ended
		drivertest.Eventually(t, "the step has ended", func() bool { return !sleeps() })
		openStore(t, url).WantWorking()
	}
}

func TestMigrationLeavesNoSettingOnAPoolersConnection(t *testing.T) {
	t.Parallel()
	bouncer := ownServer(t)(servers.PgBouncer(server.For(t), "default_pool_size = 1"))
	conn := connect(t, bouncer)
	read := func() string {
		const query = "SELECT pg_backend_pid(), name, setting FROM pg_settings WHERE source = 'session' AND setting <> reset_val"
		results, err := conn.PgConn().Exec(drivertest.Context(t), query).ReadAll()
		servers.Check(t, err)
		return fmt.Sprintf("%s", results[0].Rows)
	}
	before, url := read(), fmt.Sprint(bouncer.URL, "&simba_schema=pooled_", schemas.Add(1))
	for range 2 { // with and without steps
		mustMigrate(t, url)
		if after := read(); after != before {
			t.Errorf("got the settings %s, want %s", after, before)
		}
	}
}

func TestMigrationThatChangesNothingNeedsNoPLpgSQL(t *testing.T) {
	t.Parallel()
	url, conn := ownDatabase(t)
	user := conn.Config().Database
	conn.MustExec(revision4)
	conn.MustExec(fmt.Sprintf(`CREATE USER %[1]s; GRANT USAGE ON SCHEMA simba TO %[1]s;
		GRANT ALL ON ALL TABLES IN SCHEMA simba TO %[1]s; REVOKE USAGE ON LANGUAGE plpgsql FROM PUBLIC`, user))
	for _, dryRun := range []bool{true, false} {
		m, err := MigrateURL(drivertest.Context(t), url+"&user="+user, backend.MigrateOptions{DryRun: dryRun})
		if err != nil || len(m.Steps)+len(m.Skipped) == 0 {
			t.Errorf("dry run %t: got %v and the error %v, want the missing steps", dryRun, m, err)
		}
	}
}

func TestMigrationSetsNoLimitOnTheCallersTransaction(t *testing.T) {
	t.Parallel()
	_, conn := ownDatabase(t)
	ctx := drivertest.Context(t)
	const query = `SELECT concat(current_setting('idle_in_transaction_session_timeout'), ' ',
		current_setting('client_connection_check_interval', true))`
	for range 2 { // with and without steps
		tx, err := conn.Begin(ctx)
		servers.Check(t, err)
		conn.MustExec("SET LOCAL idle_in_transaction_session_timeout = '1h'")
		var before, after string
		servers.Check(t, tx.QueryRow(ctx, query).Scan(&before))
		servers.Check(t, Migrate(ctx, tx, Options{}))
		servers.Check(t, tx.QueryRow(ctx, query).Scan(&after))
		if after != before {
			t.Errorf("got the settings %s, want %s", after, before)
		}
		servers.Check(t, tx.Commit(ctx))
	}
}
