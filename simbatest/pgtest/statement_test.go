package pgtest

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestClocksAreReplacedOnlyInCode(t *testing.T) {
	for sql, want := range map[string]string{ // @ stands for the schema; nothing means no change
		"SELECT NOW (), pg_catalog.now(), Current_Date":                        "SELECT @now (), @now(), @current_date()",
		"SELECT pg_sleep(1), pg_catalog.pg_sleep_for(a), app.pg_sleep(1)":      "SELECT @pg_sleep(1), @pg_sleep_for(a), app.pg_sleep(1)",
		"SELECT localtime(2) AS localtime":                                     "SELECT @localtime(2) AS localtime",
		`SELECT now, app.now(), t.current_date, "current_date", know()`:        "",
		`SELECT 'now()', $a$ now() $a$, E'\' now()' /* /* */ now() */`:         "",
		"INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 'now()'":       "",
		"EXECUTE prepared('now()') -- now()":                                   "",
		"DO 'BEGIN PERFORM now(), ''now()''; END'; SELECT 'now()'":             "DO 'BEGIN PERFORM @now(), ''now()''; END'; SELECT 'now()'",
		"DO $$ BEGIN EXECUTE format('SELECT now()'); END $$":                   "DO $$ BEGIN EXECUTE format('SELECT @now()'); END $$",
		"CREATE OR REPLACE FUNCTION now() RETURNS date AS $f$ SELECT now()$f$": "CREATE OR REPLACE FUNCTION now() RETURNS date AS $f$ SELECT @now()$f$",

		"CREATE FUNCTION f() RETURN g('current_time', now())":                "CREATE FUNCTION f() RETURN g('current_time', @now())",
		"CREATE FUNCTION f(a text = 'now()') AS 'SELECT now()'":              "CREATE FUNCTION f(a text = 'now()') AS 'SELECT @now()'",
		"CREATE TRIGGER t AFTER INSERT ON a EXECUTE FUNCTION f('localtime')": "",
		"EXECUTE 'SELECT $1, now()' INTO r USING 'current_date'":             "EXECUTE 'SELECT $1, @now()' INTO r USING 'current_date'",
		"FOR r IN EXECUTE q LOOP RAISE 'now()'":                              "",
		"EXECUTE 'SELECT ' || quote_literal('now()') || ', now()'":           "EXECUTE 'SELECT ' || quote_literal('now()') || ', @now()'",
		"EXECUTE format('SELECT ''%s'', %L, %I', 'now()', 'now()', 'now()')": "",
		"EXECUTE format('SELECT 1 %% %2$s, %1$L', 'now()', 'now()')":         "",
		"DECLARE q text := 'SELECT now()'; a text := 'now()'; EXECUTE q":     "DECLARE q text := 'SELECT @now()'; a text := 'now()'; EXECUTE q",
		"IF a THEN q = q || ' < now()'; END IF; EXECUTE format(q, a)":        "IF a THEN q = q || ' < @now()'; END IF; EXECUTE format(q, a)",

		"WITH now(t) AS (SELECT now()) TABLE now":                        "WITH now(t) AS (SELECT @now()) TABLE now",
		"SELECT current_date::text current_date":                         "SELECT @current_date()::text current_date",
		"SELECT a localtime, f(a) current_date, 'a' current_time FROM t": "",
		"SELECT DISTINCT ON (a) localtime, a - localtime FROM t":         "SELECT DISTINCT ON (a) @localtime(), a - @localtime() FROM t",
		"SELECT DISTINCT localtime, extract(hour FROM localtime)":        "SELECT DISTINCT @localtime(), extract(hour FROM @localtime())",
		`SELECT "now"(), "pg_catalog"."now"(), "NOW"(), "app"."now"()`:   `SELECT @now(), @now(), "NOW"(), "app"."now"()`,
	} {
		if want = strings.ReplaceAll(want, "@", clockSchema+"."); want == "" {
			want = sql
		}
		if got := newStatement(sql, true).sql; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestUncoveredClocks(t *testing.T) {
	for sql, want := range map[string]string{
		"SELECT timestamp 'Now'":             "'Now'",
		"SELECT CAST('today' AS date)":       "'today'",
		"SELECT age(coalesce(a, b))":         "age",
		"DO $$ PERFORM timeofday() $$":       "timeofday",
		"SELECT age(a, b), age, 'now'::text": "",

		"SELECT age(xmin), age(c.relfrozenxid), age($1::xid), app.age(a)": "",
		`SELECT "timeofday"()`:                                     `"timeofday"`,
		"SELECT timestamp with time zone 'now'":                    "'now'",
		"SELECT time(3) without time zone 'now'":                   "'now'",
		"SELECT timestamp(3) 'now'":                                "'now'",
		"SELECT 'now'::timestamp with time zone":                   "'now'",
		`SELECT 'now'::pg_catalog."date"`:                          "'now'",
		"SELECT ('now'::text)::date":                               "'now'",
		"SELECT now() < 'now'":                                     "'now'",
		"SELECT a >= 'today'":                                      "'today'",
		"SELECT a->>'now', a <> 'now', a = 'now', a < 'now'::text": "",
	} {
		if got := newStatement(sql, true).clocks.uncovered; got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestClockThatMayBecomeDynamicSQLIsUncovered(t *testing.T) {
	for sql, want := range map[string]bool{
		"EXECUTE format('SELECT %s', 'now()')":                     true,
		"EXECUTE concat('SELECT ', 'CURRENT_DATE')":                true,
		"EXECUTE replace(q, '@', 'now()')":                         true,
		"a := 'now()'; q := 'SELECT ' || a; EXECUTE q":             true,
		"SELECT 'SELECT now()' INTO q; EXECUTE q":                  true,
		"EXECUTE 'SELECT ''' || a || ''', now(), ''' || b || ''''": true,
		`EXECUTE E'SELECT\nnow()'`:                                 true,
		`DO E'BEGIN PERFORM now(); END'`:                           true,

		"EXECUTE 'SELECT now(), ''' || a || ''''":              false,
		"EXECUTE 'UPDATE ' || t || ' SET at = now()'":          false,
		"q := format($$SELECT now() FROM %I$$, t); EXECUTE q":  false,
		"EXECUTE q; RAISE 'not now, as we know()'":             false,
		"GRANT EXECUTE ON FUNCTION f TO a; SELECT 'now()'":     false,
		"CREATE TRIGGER t EXECUTE PROCEDURE f('current_date')": false,
	} {
		if got := newStatement(sql, true).clocks.uncovered; (got != "") != want {
			t.Errorf("%s: got the uncovered clock %q, want one: %v", sql, got, want)
		}
	}
}

func TestPartsOfAText(t *testing.T) {
	got := newStatement(`; SELECT ';', $1, a$b$ -- ;`+"\n"+`; DO $x$;$x$;; TABLE ";"`, false).parts
	if want := []string{"SELECT ';', $1, a$b$", "DO $x$;$x$", `TABLE ";"`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestInvalidTextWithoutAClockIsNotChanged(t *testing.T) {
	pieces := []string{"DO ", "'", "E'", `"`, `\`, "$$", "$a$", "$", "/*", "*/", "--", "\n", ";", "(", ".", "age", "\xff"}
	rapid.Check(t, func(t *rapid.T) {
		sql := strings.Join(rapid.SliceOf(rapid.SampledFrom(pieces)).Draw(t, "pieces"), "")
		if got := newStatement(sql, true).sql; got != sql {
			t.Fatalf("got %q, want %q", got, sql)
		}
	})
}
