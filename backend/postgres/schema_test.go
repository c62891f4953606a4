package postgres

import (
	"errors"
	"fmt"
	neturl "net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// The script creates the same tables as Migrate. It fails if they exist, and does not change them.
func TestScript(t *testing.T) {
	db := server.For(t)
	options := Options{Schema: "user"} // an SQL keyword
	script, err := Script(options)
	if err != nil {
		t.Fatal(err)
	}
	conn := connect(t, db)
	conn.MustExec(`DROP SCHEMA IF EXISTS "user" CASCADE`) // of an earlier run with -count
	run := func() error {
		_, err := conn.PgConn().Exec(drivertest.Context(t), script).ReadAll()
		return err
	}
	if err := run(); err != nil {
		t.Fatal(err)
	}
	s := openStore(t, db.URL+"&simba_schema=user")
	token := s.MustAcquire(s.OpenSession(time.Hour), "name")
	if err := run(); err == nil {
		t.Error("the second run returned no error")
	}
	conn.MustExec("ROLLBACK")
	if err := Migrate(drivertest.Context(t), conn.Conn, options); err != nil {
		t.Error(err)
	}
	if h := s.Holder("name"); h.Token != token {
		t.Errorf("after the second run, the holder is %+v", h)
	}
}

// Clients of two schemas do not compete for leases.
func TestTwoSchemas(t *testing.T) {
	for range 2 {
		s, _, _ := newTestStore(t)
		s.MustAcquire(s.OpenSession(time.Hour), "name")
	}
}

// Migrate upgrades the tables of version 2, and their tokens stay.
func TestMigrateVersion2(t *testing.T) {
	url, o := newSchema(t, server.For(t))
	connect(t, server.For(t)).MustExec(o.expand(`INSERT INTO {{schema}}.lease VALUES ('name', NULL, 9000000000000000);
		ALTER TABLE {{schema}}.lease DROP COLUMN free, DROP COLUMN queue; DROP TABLE {{schema}}.forgotten;
		UPDATE {{schema}}.version SET version = 2`))
	_, err := Open(drivertest.Context(t), url)
	wantError(t, err, ErrVersion)
	mustMigrate(t, url)
	s := openStore(t, url)
	if token := s.MustAcquire(s.OpenSession(time.Hour), "name"); token != 9000000000000001 {
		t.Errorf("R19: after the migration, the token %d follows 9000000000000000", token)
	}
}

// If tables or functions are missing, the calls that need them return ErrNoSchema, and no connection
// stays in use.
func TestMissingTables(t *testing.T) {
	db := server.For(t)
	_, err := Open(drivertest.Context(t), db.URL+"&simba_schema=nowhere")
	wantError(t, err, ErrNoSchema)
	for _, drop := range []string{"DROP SCHEMA %s CASCADE", "DROP TABLE %s.session", "DROP FUNCTION %s.guard()"} {
		url, options := newSchema(t, db)
		s := openStore(t, url)
		session := s.OpenSession(time.Hour)
		token := s.MustAcquire(session, "name")
		connect(t, db).MustExec(fmt.Sprintf(drop, options.Schema))
		for name, err := range s.CallAll(session, backend.Lease{Name: "name", Token: token}) {
			if strings.Contains(drop, "guard") && (strings.HasPrefix(name, "Inspect") || name == "Release" || name == "CloseSession") {
				continue // these calls do not use the function guard
			}
			if !errors.Is(err, ErrNoSchema) {
				t.Errorf("after %s, %s returned the error %v, want ErrNoSchema", drop, name, err)
			}
		}
		s.wantIdle()
	}
}

// The privileges in docs/backends/postgres.md are sufficient. Without them, errors match ErrPrivilege.
func TestPrivileges(t *testing.T) {
	db := server.For(t)
	url, options := newSchema(t, db)
	conn := connect(t, db)
	own := func(name string) string { return options.Schema + "_" + name } // roles and schemas outlast the test
	for _, role := range []string{"app", "reader", "maker"} {
		conn.MustExec("CREATE ROLE " + own(role) + " LOGIN")
	}
	as := func(role string) string { return strings.Replace(url, "postgres@", own(role)+"@", 1) }
	_, err := Open(drivertest.Context(t), as("app"))
	wantError(t, err, ErrPrivilege)

	for _, grant := range []string{
		"GRANT USAGE ON SCHEMA %[1]s TO %[1]s_app, %[1]s_reader",
		"GRANT SELECT ON ALL TABLES IN SCHEMA %[1]s TO %[1]s_app, %[1]s_reader",
		"GRANT INSERT, UPDATE, DELETE ON %[1]s.session, %[1]s.lease, %[1]s.note, %[1]s.forgotten TO %[1]s_app",
	} {
		conn.MustExec(fmt.Sprintf(grant, options.Schema))
	}
	s := openStore(t, as("app"))
	session := s.OpenSession(time.Hour)
	token := s.MustAcquire(session, "name")
	s.MustRenew(session)
	reader := openStore(t, as("reader"))
	for name, err := range reader.CallAll(session, backend.Lease{Name: "name", Token: token}) {
		if strings.HasPrefix(name, "Inspect") {
			if err != nil {
				t.Error(err)
			}
			continue
		}
		if !errors.Is(err, ErrPrivilege) {
			t.Errorf("%s without privileges: got the error %v, want ErrPrivilege", name, err)
		}
	}
	if h := s.Holder("name"); h.Token != token {
		t.Errorf("calls without privileges had an effect: %+v", h)
	}
	for name, err := range s.CallAll(session, backend.Lease{Name: "name", Token: token}) {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := Migrate(drivertest.Context(t), connectURL(t, as("app")), Options{Schema: "another"}); !errors.Is(err, ErrPrivilege) {
		t.Errorf("Migrate without privileges: got the error %v, want ErrPrivilege", err)
	}
	reader.wantIdle()

	// Migrate needs either a schema that the user owns, or the privilege to create one.
	conn.MustExec("CREATE SCHEMA " + own("made") + " AUTHORIZATION " + own("maker"))
	if err := Migrate(drivertest.Context(t), connectURL(t, as("maker")), Options{Schema: own("made")}); err != nil {
		t.Error(err)
	}
	conn.MustExec("GRANT CREATE ON DATABASE postgres TO " + own("maker"))
	if err := Migrate(drivertest.Context(t), connectURL(t, as("maker")), Options{Schema: own("of_maker")}); err != nil {
		t.Error(err)
	}
}

// connectURL connects as the user in the URL.
func connectURL(tb testing.TB, url string) *pgx.Conn {
	tb.Helper()
	config, _, err := ParseURL(url)
	if err != nil {
		tb.Fatal(err)
	}
	conn, err := pgx.ConnectConfig(drivertest.Context(tb), config.ConnConfig)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { conn.Close(drivertest.Context(tb)) })
	return conn
}

func TestURL(t *testing.T) {
	const url = "postgres://u:secret@h:1/d?sslmode=disable&pool_max_conns=7"
	config, options, err := ParseURL(url + "&simba_schema=locks&simba_direct=postgres%3A%2F%2Fdirect%2Fd")
	if err != nil {
		t.Fatal(err)
	}
	if options.Schema != "locks" || options.Direct != "postgres://direct/d" || config.MaxConns != 7 {
		t.Errorf("%+v, %d connections", options, config.MaxConns)
	}
	for _, name := range []string{"simba_schema", "simba_direct"} {
		if _, ok := config.ConnConfig.RuntimeParams[name]; ok {
			t.Errorf("the parameter %s would be sent to the server", name)
		}
	}
	if _, options, err := ParseURL("host=h user=u"); err != nil || options.schema() != DefaultSchema {
		t.Errorf("key=value: %+v, %v", options, err)
	}
	for _, bad := range []string{
		url + "&simba_schema=Locks", url + "&simba_schema=a-b", url + "&simba_schema=" + strings.Repeat("x", 41),
		url + "&simba_schema=%zz", url + "&simba_direct=postgres%3A%2F%2Fu%3Asecret%40h%3Ax%2Fd", url + "&sslmode=quite", "postgres://u:secret@h:port/d",
	} {
		_, _, err := ParseURL(bad)
		if err == nil || strings.Contains(err.Error(), "secret") || !strings.HasPrefix(err.Error(), "simba: postgres: ") {
			t.Errorf("%s: got the error %v, want one without the password", bad, err)
		}
	}
}

// ParseURL refuses URLs whose host the driver would ignore, because the driver would connect to the
// local server. The errors do not quote the URL.
func TestIgnoredHost(t *testing.T) {
	for _, url := range []string{
		"postgres:secret.example/app",
		"postgres:secret.example/app?sslmode=disable",
		"postgres:/secret.example/app?sslmode=disable",
		"postgres:///secret.example/app?sslmode=disable",
		"POSTGRES://secret.example/app?sslmode=disable",
		" postgres://secret.example/app?sslmode=disable",
		"jdbc:postgresql://secret.example/app?user=u",
		"secret.example/app?sslmode=disable",
		"secret.example:5432/app",
		"postgres:host=secret.example user=u",
		"user=u postgres://secret.example/app?sslmode=disable",
		"Host=secret.example user=u",
		"hostaddr=192.0.2.1 user=secret",
		"postgres://secret.example/app?hostaddr=192.0.2.1",
		"postgres://secret.example/app?host=other.example",
		"postgres://secret.example:5433/app?port=5432",
	} {
		for _, text := range []string{url, "postgres://h/d?simba_direct=" + neturl.QueryEscape(url)} {
			config, _, err := ParseURL(text)
			if err == nil {
				t.Errorf("%s: got no error, and the host %s", text, config.ConnConfig.Host)
			} else if strings.Contains(err.Error(), "secret") || !strings.HasPrefix(err.Error(), "simba: postgres: ") {
				t.Errorf("%s: got the error %v, want one without the URL", text, err)
			}
		}
	}
}

// ParseURL passes host, user and password to the driver unchanged.
func TestURLParts(t *testing.T) {
	for url, want := range map[string]string{
		"postgres://u:a?b&c=d+e@h:1/d":                              "h u a?b&c=d+e",
		"postgres://h/d?user=u&password=a%20b+c&simba_schema=s":     "h u a b+c",
		"postgres://u@/d?simba_schema=s&host=/tmp":                  "/tmp u ",
		"postgres://u:p@[::1]:5433/d?sslmode=disable":               "::1 u p",
		"postgres://u:p@:5433/d?host=h":                             "h u p",
		"postgresql://u:p@h,i:2/d?target_session_attrs=read-write":  "h u p",
		"host=h user=u password='a://b c' application_name='x y/z'": "h u a://b c",
	} {
		config, _, err := ParseURL(url)
		if err != nil {
			t.Errorf("%s: %v", url, err)
			continue
		}
		c := config.ConnConfig
		if got := c.Host + " " + c.User + " " + c.Password; got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}

// The pooler uses the same server connection for both migrations, with any statements that the first
// one has prepared.
func TestMigrateThroughPgBouncer(t *testing.T) {
	t.Parallel()
	options := Options{Schema: "pooled"}
	for range 2 {
		conn, err := pgx.Connect(drivertest.Context(t), pooler.For(t).URL)
		if err != nil {
			t.Fatal(err)
		}
		if err := Migrate(drivertest.Context(t), conn, options); err != nil {
			t.Error(err)
		}
		if err := conn.Close(drivertest.Context(t)); err != nil {
			t.Error(err)
		}
	}
}

// A migration that has waited for another one sees the tables of that, whatever the default isolation
// level is.
func TestMigrationWaits(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	options := Options{Schema: "in_a_row"}
	first, second := connect(t, db), connect(t, db)
	second.MustExec("SET default_transaction_isolation = 'repeatable read'")
	tx, err := first.Begin(drivertest.Context(t))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := migrate(drivertest.Context(t), tx, options, false, false); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- Migrate(drivertest.Context(t), second.Conn, options) }()
	drivertest.Eventually(t, "the second migration waits", func() bool {
		return first.QueryNumber("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted") > 0
	})
	if err := tx.Commit(drivertest.Context(t)); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// The store does not call functions and operators that another user has put into a schema of the search path.
func TestSearchPath(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url, options := newSchema(t, db)
	conn := connect(t, db)
	trap := options.Schema + "_trap" // a schema outlasts the test
	conn.MustExec("CREATE SCHEMA " + trap)
	for _, f := range []string{
		"unnest(text[]) RETURNS SETOF text", "cardinality(text[]) RETURNS integer", "array_remove(text[], text) RETURNS text[]",
		"append(text[], text) RETURNS text[]", "array_append(text[], text) RETURNS text[]", "equal(text[], text[]) RETURNS boolean",
		"times(float8, integer) RETURNS float8", "less(float8, numeric) RETURNS boolean", "plus(numeric, bigint) RETURNS numeric",
	} {
		conn.MustExec("CREATE FUNCTION " + trap + "." + f + " LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'trapped'; END $$")
	}
	for _, operator := range []string{
		"|| (LEFTARG = text[], RIGHTARG = text, FUNCTION = %s.append)", "= (LEFTARG = text[], RIGHTARG = text[], FUNCTION = %s.equal)",
		"* (LEFTARG = float8, RIGHTARG = integer, FUNCTION = %s.times)", "< (LEFTARG = float8, RIGHTARG = numeric, FUNCTION = %s.less)",
		"+ (LEFTARG = numeric, RIGHTARG = bigint, FUNCTION = %s.plus)",
	} {
		conn.MustExec("CREATE OPERATOR " + trap + "." + fmt.Sprintf(operator, trap))
	}
	s := openStore(t, url+"&search_path="+trap)
	session, next := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	s.MustRelease(session, "passed", s.MustAcquire(session, "passed"))
	token := s.MustAcquire(session, "passed")
	s.MustQueue(next, "passed")
	conn.MustExec(options.expand("UPDATE {{schema}}.session SET token_sum = 0"))
	s.MustRelease(session, "passed", token)
	if taken, _, err := s.Take(s.Ctx, session, s.Holder("passed")); !taken {
		t.Errorf("the lease was not taken: %v", err)
	}
	lease := backend.Lease{Name: "name", Token: s.MustAcquire(session, "name")}
	for name, err := range s.CallAll(session, lease) {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := s.sendNotify(s.Ctx, []string{"name"}); err != nil {
		t.Errorf("%s: %v", options.Schema, err)
	}
}

// A URL may be invalid because of its password, so errors must not quote any part of that.
func TestNoPasswordInErrors(t *testing.T) {
	t.Parallel()
	for _, wrong := range []string{
		"postgres://app:se/cr-et@db/app",
		"postgres://app:se#cr-et@db/app",
		"postgres://app:se?cr-et@db/app",
		"postgres://app:cr-et%zz@db/app",
		"postgres://app:cr-et@db:port/app",
		"postgres://db/app?password=cr-et&sslmode=wrong",
		"host=db password = cr-et sslmode=wrong",
		"host=db password='cr-et sslmode=wrong",
		"postgres://db/app?simba_direct=" + "postgres%3A%2F%2Fapp%3Acr-et%2F%40db%3Aport",
	} {
		_, err := Open(drivertest.Context(t), wrong)
		if err == nil || strings.Contains(err.Error(), "cr-et") || strings.Contains(err.Error(), "se/") || strings.Contains(err.Error(), ":se") {
			t.Errorf("%s: got the error %v, want one without the password", wrong, err)
		}
	}
}

// Open reads the format in the statement that opens the session. If the format has changed, that
// statement opens none.
func TestSessionAfterAChangeOfTheFormat(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url, o := newSchema(t, db)
	s, conn := openStore(t, url), connect(t, db)
	comment := func(oldestClient int) string {
		return fmt.Sprintf("COMMENT ON TABLE {{schema}}.version IS 'Simba revision 1000, oldest client %d'", oldestClient)
	}
	for _, tt := range []struct {
		change   string
		want     error
		sessions int64
	}{
		{comment(1000), ErrVersion, 0},
		{comment(1), nil, 1},
		{"UPDATE {{schema}}.version SET version = version + 1", ErrVersion, 1},
		{"DROP FUNCTION {{schema}}.session_open", ErrVersion, 1},
		{"DELETE FROM {{schema}}.version", ErrNoSchema, 1},
	} {
		conn.MustExec(o.expand(tt.change))
		_, err := s.Open(s.Ctx, time.Hour, "")
		sessions := conn.QueryNumber(o.expand("SELECT count(*) FROM {{schema}}.session"))
		if !errors.Is(err, tt.want) || sessions != tt.sessions {
			t.Errorf("%s: got the error %v and %d sessions, want %v and %d", tt.change, err, sessions, tt.want, tt.sessions)
		}
	}
}
