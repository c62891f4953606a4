package postgres

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

func (s *store) mustExchangeNotes(session string, x backend.NoteExchange) backend.NoteExchangeResult {
	s.TB.Helper()
	r, err := s.ExchangeNotes(s.Ctx, session, x)
	if err != nil {
		s.TB.Fatal(err)
	}
	return r
}

func (s *store) mustSweep() (more bool) {
	s.TB.Helper()
	more, err := s.SweepNotes(s.Ctx)
	if err != nil {
		s.TB.Fatal(err)
	}
	return more
}

func (s *store) note(name string) backend.NoteEntry {
	s.TB.Helper()
	entries, err := s.ReadNotes(s.Ctx, []string{name})
	if err != nil {
		s.TB.Fatal(err)
	}
	return entries[0]
}

// queryCounter is a pgx.QueryTracer that counts the statements which call a function of the schema.
type queryCounter struct{ atomic.Int64 }

func (c *queryCounter) TraceQueryStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	if strings.HasPrefix(data.SQL, toPrimary+"SELECT * FROM") {
		c.Add(1)
	}
	return ctx
}

func (c *queryCounter) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// Writes, releases, acquisitions and reads share one statement, which waits for the disk.
func TestExchangeNotesIsOneStatement(t *testing.T) {
	url, _ := newSchema(t, server.For(t))
	config, o, _ := ParseURL(url)
	var statements queryCounter
	config.ConnConfig.Tracer = &statements
	opened, err := newStore(drivertest.Context(t), config, o)
	if err != nil {
		t.Fatal(err)
	}
	s, conn := closeAfter(t, opened), connect(t, server.For(t))
	session := s.OpenSession(time.Hour)
	var x backend.NoteExchange
	for _, names := range [][]string{{"b", "a"}, {"c", "a"}, nil} {
		x.Acquire, x.Read = names, names
		statements.Store(0)
		before := conn.QueryNumber("SELECT pg_current_wal_insert_lsn() - '0/0'")
		r := s.mustExchangeNotes(session, x)
		if flushed := conn.QueryNumber("SELECT pg_current_wal_flush_lsn() - '0/0'"); statements.Load() != 1 || flushed <= before {
			t.Errorf("%+v took %d statements, and flushed %d bytes of the log", x, statements.Load(), flushed-before)
		}
		x = backend.NoteExchange{Release: drivertest.Won(r.Outcomes)}
		for i, l := range x.Release {
			x.Writes = append(x.Writes, backend.NoteWrite{Lease: l, Note: backend.Note{Version: r.Entries[i].Note.Version + 1}, Lifetime: time.Hour})
		}
	}
	if a := s.note("a"); a.Note.Version != 2 {
		t.Errorf("got the note %+v, want version 2", a)
	}
}

// The acquisition waits for the commit of the last owner, and its read sees that owner's note.
func TestReadFollowsAcquisition(t *testing.T) {
	s, conn, schema := newTestStore(t)
	owner, next := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	token := s.MustAcquire(owner, "key")
	conn.MustExec(s.options.expand(fmt.Sprintf(`BEGIN;
		SELECT {{schema}}.note_exchange('%s', '{key}', '{%d}', '{f}', false, '{key}', '{1}', '{done}', '{0}', '{}')`, owner, token)))
	done := make(chan backend.NoteExchangeResult, 1)
	go func() {
		r, _ := s.ExchangeNotes(s.Ctx, next, backend.NoteExchange{Acquire: []string{"key"}, Read: []string{"key"}})
		done <- r
	}()
	conn.waitForLock(schema)
	conn.MustExec("COMMIT")
	if r := <-done; len(r.Outcomes) != 1 || !r.Outcomes[0].Won || r.Entries[0].Note.Text != "done" {
		t.Errorf("got %+v", r)
	}
}

// A write of an expired owner may still be running. The sweep does not wait for it, and keeps the
// version that refuses it.
func TestSweepSkipsRunningWrite(t *testing.T) {
	s, conn, _ := newTestStore(t)
	conn.MustExec(s.options.expand(`INSERT INTO {{schema}}.session VALUES ('s', '', 1, 'epoch');
		INSERT INTO {{schema}}.lease VALUES ('key', 's', 1); INSERT INTO {{schema}}.note VALUES ('key', 5, '', 'epoch')`))
	for _, table := range []string{"session", "lease"} {
		conn.MustExec(s.options.expand("BEGIN; SELECT FROM {{schema}}." + table + " FOR SHARE"))
		if s.mustSweep(); s.note("key").Note.Version != 5 {
			t.Fatalf("the note was removed while its %s was locked", table)
		}
		conn.MustExec("ROLLBACK")
	}
	if s.mustSweep(); s.note("key").Note.Version != 0 {
		t.Error("the note was not removed")
	}
}

// No call reads notes that it does not need, although its plan is from the time of an empty table.
func TestCostOfManyNotes(t *testing.T) {
	s, conn, schema := newTestStore(t)
	run := func(sql string) { t.Helper(); conn.MustExec(s.options.expand(sql)) }
	calls := func(session string) {
		run(fmt.Sprintf(`SELECT {{schema}}.session_open('%[1]s', 3600000000, ''), {{schema}}.origin_check(true);
			SELECT {{schema}}.note_exchange('%[1]s', '{new}', '{0}', '{t}', false, '{}', '{}', '{}', '{}', '{new}');
			SELECT {{schema}}.note_write('%[1]s', '{new}', ARRAY[token], '{1}', '{x}', '{0}') FROM {{schema}}.lease;
			SELECT {{schema}}.session_track('%[1]s', 0, true, 0, true), {{schema}}.lease_held();
			SELECT {{schema}}.note_read('{key1}'), {{schema}}.note_sweep(1000);
			SELECT {{schema}}.note_list('', true, '', 1000), {{schema}}.note_list('key5', false, 'key55', 3);
			SELECT {{schema}}.session_close('%[1]s')`, session))
	}
	calls("first")
	run(`BEGIN; INSERT INTO {{schema}}.note SELECT 'key' || i, 1, 'done', now() + '1h' FROM generate_series(1, 5000) i`)
	read := func() int64 {
		return conn.QueryNumber(`SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM pg_class
			WHERE relnamespace = $1::text::regnamespace AND relname LIKE 'note%'`, schema)
	}
	before := read()
	calls("second")
	if n := read() - before; n < 1 || n > 30 {
		t.Errorf("the calls have read %d rows and index entries of 5,000 notes", n)
	}
	run(`UPDATE {{schema}}.note SET expires_at = 'epoch'; COMMIT`)
	for s.mustSweep() {
	}
	if n := conn.QueryNumber("SELECT count(*) FROM " + schema + ".note"); n != 0 {
		t.Errorf("%d notes are left after their time", n)
	}
}

// A call that finds the disk full makes room, if notes are gone. The sweep needs no session.
func TestFullDiskFreesItself(t *testing.T) {
	t.Parallel()
	s, conn, _ := newTestStore(t)
	conn.MustExec(s.options.expand(`INSERT INTO {{schema}}.note VALUES ('gone', 1, 'done', now());
		CREATE FUNCTION {{schema}}.quota() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF EXISTS (SELECT FROM {{schema}}.note) THEN RAISE disk_full; END IF; RETURN NEW; END $$;
		CREATE TRIGGER quota BEFORE INSERT ON {{schema}}.session FOR EACH ROW EXECUTE FUNCTION {{schema}}.quota()`))
	if _, err := s.Open(s.Ctx, time.Hour, ""); !isDiskFull(err) {
		t.Fatalf("got the error %v", err)
	}
	s.OpenSession(time.Hour)
}
