package pgtest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

const password = "s3cret-word"

// strictServer returns the URL of a role that has only CREATEDB, and needs a password and TLS.
// At the end of the test, that role may have no database left.
func strictServer(t *testing.T) string {
	certificate, err := servers.NewCertificate()
	servers.Check(t, err)
	t.Cleanup(func() { certificate.Remove() })
	server, err := servers.Postgres("--ssl=on", "--ssl_cert_file="+certificate.File, "--ssl_key_file="+certificate.KeyFile)
	servers.Check(t, err)
	t.Cleanup(func() { server.Stop() })
	servers.Check(t, script("CREATE USER app CREATEDB PASSWORD '"+password+"'")(t.Context(), server.URL))
	server.Kill()
	rules := "host all postgres all trust\nhostssl all app all md5\n"
	servers.Check(t, os.WriteFile(server.Path("data/pg_hba.conf"), []byte(rules), 0o600))
	servers.Check(t, server.Start(t.Context()))
	t.Cleanup(func() {
		if err := script("DROP USER app")(context.Background(), server.URL); err != nil {
			t.Error(err)
		}
	})
	return fmt.Sprintf("postgres://app:%s@%s/postgres?sslmode=verify-full&sslrootcert=%s", password, server.Addr, certificate.File)
}

const unusualSchema = `CREATE SCHEMA "My App";
	CREATE TABLE "My App"."User" (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, team int, twice int GENERATED ALWAYS AS (2 * id) STORED);
	CREATE TABLE teams (id serial PRIMARY KEY, boss int REFERENCES "My App"."User" ON DELETE RESTRICT);
	ALTER TABLE "My App"."User" ADD FOREIGN KEY (team) REFERENCES teams DEFERRABLE INITIALLY DEFERRED;
	CREATE TABLE events (team int REFERENCES teams ON DELETE CASCADE) PARTITION BY LIST (team);
	CREATE TABLE other_events PARTITION OF events DEFAULT;
	CREATE TABLE audit (id serial);
	CREATE RULE append_only AS ON DELETE TO audit DO INSTEAD NOTHING;
	CREATE FUNCTION add_audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit DEFAULT VALUES; RETURN NULL; END';
	CREATE TRIGGER audited AFTER INSERT OR DELETE ON teams FOR EACH ROW EXECUTE FUNCTION add_audit();
	CREATE TABLE secrets AS SELECT 1 AS id;
	ALTER TABLE secrets ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
	CREATE POLICY own ON secrets USING (current_setting('app.tenant', true) = 'a');
	INSERT INTO "My App"."User" (team) VALUES (1), (1);
	INSERT INTO teams (boss) VALUES (1);
	INSERT INTO events VALUES (1);
	CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM teams;
	CREATE VIEW state AS SELECT concat_ws(' ', (SELECT string_agg(u::text, '') FROM "My App"."User" u),
		(SELECT string_agg(t::text, '') FROM teams t), (SELECT count(*) FROM events), (SELECT count(*) FROM audit),
		(TABLE total), nextval('teams_id_seq'), (SELECT count(*) FROM secrets),
		(SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'service'))`

const changeEverything = `SET application_name = service; LOCK teams; SET LOCAL app.tenant = a;
	INSERT INTO teams (boss) VALUES (2);
	UPDATE secrets SET id = id + 1;
	REFRESH MATERIALIZED VIEW total;
	SELECT 1 / (count(*) = (TABLE total) AND count(*) = (TABLE secrets))::int FROM audit`

func TestResetWithFewRights(t *testing.T) {
	url := strictServer(t)
	setCases(t, 5)
	for name, opts := range map[string][]pgtest.Option{"default": nil, "real time": {pgtest.RealTime()}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkReset(t, pgtest.New(t, url, script(unusualSchema), opts...))
		})
	}
}

func checkReset(t *testing.T, server *pgtest.Server) {
	simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
		db := server.Reset(t)
		const want = "(1,1,2)(2,1,4) (1,1) 1 1 1 2 0 0"
		var state string
		err := db.Conn().QueryRow(t.Context(), "TABLE state").Scan(&state)
		if err == nil && state != want {
			err = fmt.Errorf("the case began with %q, want %q", state, want)
		}
		return simbatest.Spec{
			Start: func(ctx context.Context, p *simbatest.Process) error {
				return statements(changeEverything)(ctx, p, db.Pool(p))
			},
			Faults:     []simbatest.Fault{simbatest.Crash},
			Always:     func() error { return err },
			Eventually: db.NoRows("SELECT FROM audit HAVING count(*) < 2"),
		}
	})
}

func TestDeadlockWithFewRights(t *testing.T) {
	wantFailure(t, 1, func(t *testing.T) {
		checkWork(t, pgtest.New(t, strictServer(t), script(shopSchema)), deadlock)
	}, "waits for", "deadlock detected")
}

func TestErrorsShowNoPassword(t *testing.T) {
	for want, login := range map[string]string{
		"invalid URL":              "postgres:" + password + "%zz",
		"cannot create a database": "unknown:" + password,
		"the migration has failed": "postgres:" + password,
	} {
		t.Run(want, func(t *testing.T) {
			output := wantFailure(t, 1, func(t *testing.T) {
				url := strings.Replace(serverURL(t), "postgres@", login+"@", 1)
				pgtest.New(t, url, func(_ context.Context, url string) error { return fmt.Errorf("cannot open %s", url) })
			}, "pgtest: "+want)
			if strings.Contains(output, password) {
				t.Error(output)
			}
		})
	}
}

func TestTemporaryServer(t *testing.T) {
	t.Setenv("PATH", filepath.Dir(postgres.For(t).Program("initdb"))+string(filepath.ListSeparator)+os.Getenv("PATH"))
	var url string
	t.Run("its life", func(t *testing.T) {
		pgtest.New(t, "", func(ctx context.Context, own string) error {
			url = own
			return script(shopSchema)(ctx, own)
		})
	})
	if err := script("SELECT")(t.Context(), url); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v, want a socket that is gone", err)
	}
}
