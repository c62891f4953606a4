package postgres

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/backendtest"
)

// completeKey makes the calls of a key that is kept.
func (s *store) completeKey(session, key string) {
	s.TB.Helper()
	won := s.mustExchangeNotes(session, backend.NoteExchange{Acquire: []string{key}, Read: []string{key}})
	lease := backend.Lease{Name: key, Token: won.Outcomes[0].Token}
	write := backend.NoteWrite{Lease: lease, Note: backend.Note{Version: 1, Text: "done"}, Lifetime: time.Hour}
	s.mustExchangeNotes(session, backend.NoteExchange{Writes: []backend.NoteWrite{write}, Release: []backend.Lease{lease}})
}

// beginBackup opens a snapshot, as pg_dump does.
func (c *testConn) beginBackup() {
	c.MustExec("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT count(*) FROM pg_class")
}

// A lookup visits each version of a row that a snapshot keeps. So keys must not add versions of
// the rows that all calls read.
func TestKeysDuringBackup(t *testing.T) {
	db := quietServer.For(t)
	for _, leases := range []int{1, largeSize} {
		url, o := newSchema(t, db)
		s, conn, backup := openStore(t, url), connect(t, db), connect(t, db)
		number := func(sql string) int64 { return conn.QueryNumber(o.expand(sql)) }
		session := s.OpenSession(time.Hour)
		s.MustAcquireMany(session, leases)
		last := s.MustRenew(session)
		backup.beginBackup()
		for i := range 300 {
			s.completeKey(session, fmt.Sprint("key-", i))
		}
		const version = "SELECT xmin::text::bigint FROM {{schema}}."
		number("SELECT count(*) FROM {{schema}}.lease_forget(1000)")
		before := [2]int64{number(version + "session"), number(version + "forgotten")}
		for i := range 50 {
			s.completeKey(session, fmt.Sprint("late-", i))
		}
		number("SELECT count(*) FROM {{schema}}.lease_forget(1000)")
		if after := [2]int64{number(version + "session"), number(version + "forgotten")}; after != before {
			t.Errorf("%d leases: keys have rewritten the session or the floor: %v became %v", leases, before, after)
		}

		s.MustAcquire(session, "stays")
		r, err := s.Renew(s.Ctx, session, last.Revision, false)
		if err != nil || r.Complete == r.Tracked || len(r.Leases)+r.Count != leases+1 {
			t.Errorf("%d leases: got %d and the count %d, and the error %v", leases, len(r.Leases), r.Count, err)
		}
		backup.MustExec("COMMIT")
		s.completeKey(session, "after")
		s.MustRenew(session)
		const left = "SELECT (SELECT count(*) FROM {{schema}}.journal) + count(*) FROM {{schema}}.session WHERE journaling"
		if n := number(left); n > 0 {
			t.Errorf("%d leases: after the backup, %d rows remain of the journal", leases, n)
		}
	}
}

// The journal stays small between two renewals, and the entries of an expired session are removed.
func TestJournalIsBounded(t *testing.T) {
	db := quietServer.For(t)
	url, o := newSchema(t, db)
	s, conn := openStore(t, url), connect(t, db)
	session := s.OpenSession(time.Hour)
	conn.MustExec(o.expand("UPDATE {{schema}}.session SET journaling = true"))
	s.MustAcquire(session, "a")
	conn.MustExec(o.expand("UPDATE {{schema}}.journal SET size = 4096"))
	s.MustAcquire(session, "b")
	entries := o.expand("SELECT count(*) FROM {{schema}}.journal")
	if n := conn.QueryNumber(entries); n > 0 || len(s.MustRenew(session).Leases) != 2 {
		t.Errorf("a full journal has left %d entries, or lost a lease", n)
	}
	conn.MustExec(o.expand("UPDATE {{schema}}.session SET journaling = true"))
	s.MustAcquire(session, "c")
	conn.MustExec(o.expand("DELETE FROM {{schema}}.session; SELECT {{schema}}.lease_forget(10)"))
	if n := conn.QueryNumber(entries); n > 0 {
		t.Errorf("an ended session has left %d entries", n)
	}
}

// Grants that lack the table journal keep working during a backup, and the doctor has advice.
func TestBackupWithoutGrantOnJournal(t *testing.T) {
	db := server.For(t)
	url, o := newSchema(t, db)
	conn := connect(t, db)
	conn.MustExec(o.expand(`CREATE ROLE {{schema}} LOGIN; GRANT USAGE ON SCHEMA {{schema}} TO {{schema}};
		GRANT ALL ON {{schema}}.version, {{schema}}.session, {{schema}}.lease, {{schema}}.note, {{schema}}.forgotten
		TO {{schema}}`))
	s := openStore(t, strings.Replace(url, "postgres@", o.Schema+"@", 1))
	session := s.OpenSession(time.Hour)
	conn.beginBackup()
	for i := range 100 {
		s.completeKey(session, fmt.Sprint("key-", i))
	}
	s.MustRenew(session)
	s.wantFinding("backup", backend.Warning, "cannot write the table journal")
}

// alwaysJournal makes each session of a schema use the journal from its start to its end.
const alwaysJournal = `ALTER TABLE {{schema}}.session ALTER journaling SET DEFAULT true;
	CREATE OR REPLACE FUNCTION {{schema}}.snapshot_precedes(p_xid xid) RETURNS boolean LANGUAGE sql AS 'SELECT true'`

func TestConformanceWithJournal(t *testing.T) {
	fewerChecks(t)
	backendtest.Run(t, backendtest.Config{OmitsUnlisted: true, MayRaiseTokens: true, Open: func(tb testing.TB) backendtest.Store {
		url, o := newSchema(tb, server.For(tb))
		connect(tb, server.For(tb)).MustExec(o.expand(alwaysJournal))
		peer := func(tb testing.TB) backend.Driver { return openStore(tb, url) }
		return backendtest.Store{Driver: peer(tb), Peer: peer}
	}})
}
