package pgtest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

const clockSchema = `SET search_path = '';
	CREATE TABLE public.log (a timestamptz DEFAULT pg_catalog.now(), b timestamptz DEFAULT CURRENT_TIMESTAMP);
	INSERT INTO public.log (b) VALUES (CURRENT_TIMESTAMP + interval '1 day');
	CREATE FUNCTION public.quoted() RETURNS timestamptz LANGUAGE sql SET search_path = '' AS 'SELECT NOW() + ''0 s''';
	CREATE FUNCTION public.dynamic(OUT at timestamptz) LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'SELECT current_timestamp' INTO at; END $$;
	CREATE VIEW public.today AS SELECT CURRENT_DATE AS day, LOCALTIMESTAMP AS local`

// wantTime returns an error unless all columns of the query are between the two times.
func wantTime(ctx context.Context, conn interface {
	QueryRow(context.Context, string, ...any) pgx.Row
}, query string, from, to time.Time) error {
	var times []time.Time
	if err := conn.QueryRow(ctx, query).Scan(&times); err != nil {
		return err
	}
	for i, at := range times {
		if at.Before(from.Truncate(time.Microsecond)) || at.After(to) {
			return fmt.Errorf("%s: time %d is %v, want %v to %v", query, i+1, at, from, to)
		}
	}
	return nil
}

func readClocks(ctx context.Context, tx pgx.Tx) error {
	began := time.Now()
	time.Sleep(time.Second)
	now := time.Now()
	before, after := began.Add(-30*time.Millisecond), now.Add(time.Second)
	return errors.Join(
		wantTime(ctx, tx, "SELECT ARRAY[now(), transaction_timestamp(), quoted(), dynamic(), local] FROM today", before, began),
		wantTime(ctx, tx, "INSERT INTO log DEFAULT VALUES RETURNING ARRAY[a, b]", before, began),
		wantTime(ctx, tx, "SELECT ARRAY[CURRENT_TIMESTAMP(3), day + LOCALTIME, day + CURRENT_TIME] FROM today", before, after),
		wantTime(ctx, tx, "SELECT ARRAY[statement_timestamp(), clock_timestamp()]", now, after))
}

func TestClocksFollowVirtualTime(t *testing.T) {
	checkBriefly(t, newServer(t, clockSchema), func(db *pgtest.Database) simbatest.Spec {
		ctx := context.Background()
		seeded := wantTime(ctx, db.Conn(), "SELECT ARRAY[a, b - interval '1 day'] FROM log", time.Now(), time.Now())
		result := errors.New("the service has not finished")
		return simbatest.Spec{
			Start: func(ctx context.Context, p *simbatest.Process) error {
				time.Sleep(5 * time.Second)
				options := pgx.TxOptions{IsoLevel: pgx.Serializable}
				result = pgx.BeginTxFunc(ctx, db.Pool(p), options, func(tx pgx.Tx) error { return readClocks(ctx, tx) })
				return nil
			},
			Always: func() error {
				return errors.Join(seeded, wantTime(ctx, db.Conn(), "SELECT ARRAY[now(), quoted()]", time.Now(), time.Now()))
			},
			Eventually: func() error { return result },
		}
	})
}

func TestClockTimestampAdvancesWithEachCallOnlyInTheMigration(t *testing.T) {
	const schema = `CREATE TABLE log (at timestamptz DEFAULT clock_timestamp() PRIMARY KEY);
		INSERT INTO log DEFAULT VALUES; INSERT INTO log DEFAULT VALUES`
	checkBriefly(t, newServer(t, schema), func(db *pgtest.Database) simbatest.Spec {
		return simbatest.Spec{
			Start: execute(db, "SELECT 1"),
			Always: db.NoRows(`SELECT max(at) FROM log
				HAVING max(at) <> date_trunc('day', now(), 'UTC') + '1 us' OR clock_timestamp() <> statement_timestamp()`),
		}
	})
}

func checkStatement(schema, sql string, opts ...pgtest.Option) func(*testing.T) {
	return func(t *testing.T) {
		checkBriefly(t, newServer(t, schema, opts...), func(db *pgtest.Database) simbatest.Spec {
			return simbatest.Spec{Start: execute(db, sql)}
		})
	}
}

func TestRealClockEndsACheckInVirtualTime(t *testing.T) {
	for name, c := range map[string]struct{ schema, sql string }{
		"a statement":   {"", "SELECT 'now'::timestamptz"},
		"the migration": {"CREATE TABLE log AS SELECT timeofday()", "SELECT 1"},
		"stored code":   {"CREATE FUNCTION f() RETURNS timestamptz LANGUAGE sql AS E'SELECT now()'", "SELECT 1"},
		"dynamic SQL":   {"", "DO $$ DECLARE a text := 'now()'; BEGIN EXECUTE format('SELECT %s', a); END $$"},
		"moddatetime": {`CREATE EXTENSION moddatetime; CREATE TABLE log (at timestamptz);
			CREATE TRIGGER touch BEFORE UPDATE ON log FOR EACH ROW EXECUTE FUNCTION moddatetime(at)`, "SELECT 1"},
	} {
		t.Run(name, func(t *testing.T) {
			wantFailure(t, 1, checkStatement(c.schema, c.sql), "reads the server's real clock", "pgtest.RealTime()")
		})
	}
}

func TestRealTimeAllowsTheRealClock(t *testing.T) {
	checkStatement("", "SELECT timeofday()", pgtest.RealTime())(t)
}

func TestSummaryNamesRealTime(t *testing.T) {
	for name, c := range map[string]struct {
		schema, sql string
		want        bool
	}{
		"a statement": {"", "SELECT CURRENT_TIMESTAMP", true},
		"a default":   {"CREATE TABLE log (at timestamptz DEFAULT now())", "INSERT INTO log DEFAULT VALUES", true},
		"no clock":    {"", "SELECT 'now()'", false},
	} {
		t.Run(name, func(t *testing.T) {
			if output := wantPass(t, 1, checkStatement(c.schema, c.sql, pgtest.RealTime())); strings.Contains(output, "pgtest.RealTime()") != c.want {
				t.Error(output)
			}
		})
	}
}
