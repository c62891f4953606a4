package postgres

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

var (
	wantSkipped = drivertest.MigrateURL(MigrateURL).WantSkipped
	keySteps    = []string{
		"create the table rate_tally", "create the index rate_tally_removal", "replace the function origin_check",
		"create the function rate_tally_count", "create the function rate_tally_sweep",
		"create the primary key of version", "create the primary key of forgotten", "create the index forgotten_single", "record revision 7",
	}
)

// doubleRows adds the rows that a subscription copies into tables that already have one.
const doubleRows = "INSERT INTO {{schema}}.version VALUES (3); INSERT INTO {{schema}}.forgotten VALUES (9e15, '');"

func TestMigrationMergesDoubledRows(t *testing.T) {
	t.Parallel()
	url, app, exec := oldSchema(t, revision4)
	exec(doubleRows + "INSERT INTO {{schema}}.forgotten VALUES (7, 'z', '{}')")
	steps := slices.Insert(slices.Clone(keySteps), 5, "merge the rows of version", "merge the rows of forgotten")
	wantSkipped(t, app, steps...)
	wantSteps(t, url, steps...)
	wantSteps(t, url)
	s := openStore(t, app)
	if token := s.MustAcquire(s.OpenSession(time.Hour), "new"); token <= 9e15 {
		t.Errorf("the token %d is not above that of each row", token)
	}
	conn := connect(t, server.For(t))
	for _, row := range []string{"version VALUES (3)", "forgotten VALUES (1, 'other')"} {
		if err := conn.TryExec(s.options.expand("INSERT INTO {{schema}}." + row)); !contains(err, "23505") {
			t.Errorf("%s: got the error %v, want a duplicate key", row, err)
		}
	}
}

// pglogical demands that a key is the identity of each table. An administrator may have added one.
func TestEachTableIsIdentifiedByItsKey(t *testing.T) {
	t.Parallel()
	for _, before := range []string{
		"",
		"CREATE INDEX version_pkey ON {{schema}}.note (version)",
		"ALTER TABLE {{schema}}.forgotten ADD id serial CONSTRAINT own PRIMARY KEY, REPLICA IDENTITY DEFAULT",
	} {
		url, app, exec := oldSchema(t, revision4)
		exec(before)
		s := openStore(t, app)
		s.OpenSession(time.Hour)
		mustMigrate(t, url)
		wantSteps(t, url)
		exec(`DO $$ BEGIN ASSERT NOT EXISTS (SELECT FROM pg_class c
			WHERE relnamespace = '{{schema}}'::regnamespace AND relkind = 'r' AND NOT (relreplident = 'd'
				AND EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary))); END $$`)
		if got := s.warningsAtOpen(); got["data"] != "" {
			t.Errorf("the migration causes the warnings %q", got)
		}
	}
}

// A program that migrates at each start can start during a backup, unless the tables are damaged.
func TestKeysWaitForTheEndOfABackup(t *testing.T) {
	t.Parallel()
	url, app, exec := oldSchema(t, revision4)
	const backup = "BEGIN; LOCK {{schema}}.version, {{schema}}.forgotten IN ACCESS SHARE MODE"
	exec(backup)
	wantSkipped(t, app, keySteps...)
	wantSkipped(t, url, keySteps...)
	openStore(t, app).WantWorking()
	exec("DROP FUNCTION {{schema}}.guard; COMMIT; " + backup)
	_, err := MigrateURL(drivertest.Context(t), url, backend.MigrateOptions{})
	wantError(t, err, ErrLocked)
	exec("COMMIT")
	wantSkipped(t, url)
}

// Each schema is migrated in a different order, while one subscription copies all of them.
func TestMigrationKeepsASubscriberRunning(t *testing.T) {
	t.Parallel()
	publisher := ownServer(t)(servers.Postgres("-c", "wal_level=logical"))
	subscriber := ownServer(t)(servers.Postgres("-c", "wal_retrieve_retry_interval=50ms"))
	from, to := connect(t, publisher), connect(t, subscriber)
	const empty = "TRUNCATE {{schema}}.version, {{schema}}.forgotten"
	cases := []struct {
		schema, atPublisher, atSubscriber string
		order                             [2]*servers.Server
	}{
		{"publisher_first", "", empty, [2]*servers.Server{publisher, subscriber}},
		{"subscriber_first", "", empty, [2]*servers.Server{subscriber, publisher}},
		{"doubled_subscriber", "UPDATE {{schema}}.forgotten SET name = 'm'", "", [2]*servers.Server{subscriber, publisher}},
		{"doubled_publisher_first", doubleRows, empty, [2]*servers.Server{publisher, subscriber}},
		{"doubled_publisher_last", doubleRows, empty, [2]*servers.Server{subscriber, publisher}},
	}
	from.MustExec("CREATE PUBLICATION p")
	for _, c := range cases {
		o, script := Options{Schema: c.schema}, strings.ReplaceAll(revision4, `"simba"`, "{{schema}}")
		from.MustExec(o.expand(script + c.atPublisher + "; ALTER PUBLICATION p ADD TABLE {{schema}}.version, {{schema}}.forgotten"))
		to.MustExec(o.expand(script + c.atSubscriber))
	}
	to.MustExec("CREATE SUBSCRIPTION s CONNECTION '" + publisher.URL + "' PUBLICATION p")
	for copied := range int64(2 * len(cases)) {
		drivertest.Eventually(t, "a further table is copied", func() bool {
			from.MustExec("SELECT txid_current()") // wakes the subscriber
			return to.QueryNumber("SELECT count(*) FROM pg_subscription_rel WHERE srsubstate = 'r'") > copied
		})
	}
	for _, c := range cases {
		o := Options{Schema: c.schema}
		for i, db := range c.order {
			wantSkipped(t, db.URL+"&simba_schema="+c.schema)
			from.MustExec(o.expand("UPDATE {{schema}}.forgotten SET token = (SELECT max(token) + 1 FROM {{schema}}.forgotten), name = name || 'x'"))
			token := from.QueryNumber(o.expand("SELECT max(token) FROM {{schema}}.forgotten"))
			drivertest.Eventually(t, fmt.Sprintf("%s has one row with the new token after migration %d", c.schema, i+1), func() bool {
				return to.QueryNumber(o.expand("SELECT coalesce(sum(token), 0)::bigint FROM {{schema}}.version, {{schema}}.forgotten")) == token
			})
		}
	}
}
