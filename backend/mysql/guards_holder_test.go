package mysql

import (
	"fmt"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// These tests cover the conditions of a holder's calls: renewals, and writes of notes. They are not
// parallel, because they read and change the state of the shared server.

const holderStart = `DELETE FROM simba_lease; DELETE FROM simba_queue;
	DELETE FROM simba_note; DELETE FROM simba_timed_note;
	REPLACE INTO simba_session VALUES ('me', '', 36e8, {{now}} + 36e8), ('other', '', 36e8, {{now}} + 36e8);
	INSERT INTO simba_lease (name, session, token)
	VALUES ('a', 'me', 1000), ('b', 'me', 1000), ('c', 'other', 1000)`

func newGuards(s *store, conn *testConn) drivertest.Guards {
	const deadline = "SELECT COALESCE(MAX(expires_at), 0) FROM simba_session WHERE id = ?"
	return drivertest.Guards{
		Driver:     s.Store,
		Exec:       conn.execAll,
		Deadline:   func(id string) int64 { return conn.QueryNumber(deadline, id) },
		IsBlocking: func() bool { return conn.globalStatus("Innodb_row_lock_current_waits") > 0 },
		ErrLocked:  ErrLocked,

		Start:       holderStart,
		ChangeOwner: "UPDATE simba_lease SET session = 'other' WHERE name = 'a'",
		ChangeToken: "UPDATE simba_lease SET token = token + 1 WHERE name = 'a'",
		Release:     "UPDATE simba_lease SET released = TRUE WHERE name = 'a'",
		Remove:      "DELETE FROM simba_lease WHERE name = 'a'",
		Await: `INSERT INTO simba_queue VALUES ('a', 1, 'other');
			UPDATE simba_lease SET queued = TRUE WHERE name = 'a'`,
		Close: "DELETE FROM simba_session WHERE id = 'me'",
		SetDeadline: func(microseconds int64) string {
			return fmt.Sprintf("UPDATE simba_session SET expires_at = %d WHERE id = 'me'", microseconds)
		},
		Lock: `UPDATE simba_lease SET token = token WHERE name = 'a';
			UPDATE simba_session SET label = label WHERE id = 'me'`,
	}
}

func TestGuardsOfARenewal(t *testing.T) {
	testtier.Core(t)
	g := newGuards(newTestStore(t))
	// This is a grant one second later. The revision can miss a small step; see [Store.Renew].
	g.ChangeToken = "UPDATE simba_lease SET token = token + 1000000 WHERE name = 'a'"
	g.RunRenewals(t)
}

func TestGuardsOfAWrite(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	g := newGuards(s, conn)
	g.RunWrites(t)
}

// The leases of one batch have the same token, so the revision must also depend on their names.
func TestGuardsOfTheRevision(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	conn.execAll(holderStart)
	seen := make(map[uint64]bool)
	for _, released := range []string{"TRUE", "name = 'a'", "name = 'b'", "TRUE"} {
		conn.MustExec("UPDATE simba_lease SET released = (" + released + ")")
		r := s.MustRenew("me")
		if seen[r.Revision] {
			t.Errorf("the leases %v have an earlier revision", r.Leases)
		}
		seen[r.Revision] = true
	}
}

// The trigger has the effect of two renewals in the same microsecond: the second changes no row.
func TestGuardsOfAnUnchangedDeadline(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	conn.execAll(holderStart)
	conn.MustExec(keepDeadline)
	if _, err := s.Renew(s.Ctx, "me", 0, true); err != nil {
		t.Errorf("the session is alive, and its renewal returned %v", err)
	}
}

const keepDeadline = `CREATE TRIGGER keep_deadline BEFORE UPDATE ON simba_session
	FOR EACH ROW SET NEW.expires_at = OLD.expires_at`

// callProcedure makes a call of the session me for the lease a of guardsStart.
func (s *store) callProcedure(procedure string) (err error) {
	w := backend.NoteWrite{Lease: backend.Lease{Name: "a", Token: 1}, Note: backend.Note{Version: 1}}
	switch procedure {
	case "simba_renew":
		_, err = s.Renew(s.Ctx, "me", 0, true)
	case "simba_notes_write":
		_, err = s.WriteNotes(s.Ctx, "me", []backend.NoteWrite{w})
	default:
		_, err = s.acquireWith(procedure)
	}
	return err
}

func (c *testConn) wantNoNote(t *testing.T) {
	t.Helper()
	if c.QueryNumber("SELECT COUNT(*) FROM simba_note") > 0 {
		t.Error("the note was written")
	}
}

// The server lets root write in spite of read_only, so only the procedures refuse.
func TestGuardsOfAFormerPrimary(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	for _, procedure := range []string{"simba_renew", "simba_notes_write"} {
		s.inState(t, conn, procedure, heldBy("me")+setReadOnly, func(t *testing.T) {
			wantError(t, s.callProcedure(procedure), ErrReadOnly)
			conn.wantNoNote(t)
		})
		// The session may be alive at the new primary.
		s.inState(t, conn, procedure+"/expired", expire("me")+setReadOnly, func(t *testing.T) {
			wantError(t, s.callProcedure(procedure), ErrReadOnly)
		})
	}
}

func TestGuardsOfTheCommitOfAWrite(t *testing.T) {
	testtier.Core(t)
	for _, procedure := range []string{"simba_notes_write"} {
		s, conn := newTestStore(t)
		// With the trigger, confirmSQL changes no row, as if the session had just ended.
		repeated := heldBy("me") + "INSERT INTO simba_note VALUES ('a', 1, '');" + keepDeadline
		s.inState(t, conn, procedure+"/a repetition is not confirmed", repeated, func(t *testing.T) {
			if err := s.callProcedure(procedure); !isExpired(err) {
				t.Errorf("got the error %v", err)
			}
		})

		// The trigger moves the clock of the store's connection a minute ahead.
		const jump = "CREATE TRIGGER jump BEFORE INSERT ON simba_note FOR EACH ROW SET time_zone = '+00:01'"
		s.inState(t, conn, procedure+"/the time is over", heldBy("me")+jump, func(t *testing.T) {
			wantError(t, s.callProcedure(procedure), ErrLocked)
			conn.wantNoNote(t)
		})
	}
	s, conn := newTestStore(t)
	s.inState(t, conn, "the server becomes read-only", heldBy("me"), func(t *testing.T) {
		s.wantRefusalAfterDemotion(t, conn, "simba_notes_write")
		conn.wantNoNote(t)
	})
}

// The attempt deadlocks after the write has been committed with its release. If the repeated call had
// the write too, it would answer "not held".
func TestGuardsOfARepeatedExchange(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	conn.execAll(holderStart)
	conn.MustExec("CREATE TABLE attempts (n INT) ENGINE = MEMORY") // it survives the rollback
	conn.MustExec(`CREATE TRIGGER deadlock BEFORE INSERT ON simba_lease FOR EACH ROW BEGIN
		INSERT INTO attempts VALUES (1);
		IF (SELECT COUNT(*) FROM attempts) = 1 THEN
			SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213;
		END IF;
	END`)
	w := backend.NoteWrite{Lease: backend.Lease{Name: "a", Token: 1000}, Note: backend.Note{Version: 1}}
	r, err := s.ExchangeNotes(s.Ctx, "me", backend.NoteExchange{
		Writes: []backend.NoteWrite{w}, Release: []backend.Lease{w.Lease}, Acquire: []string{"new"},
	})
	if err != nil || !r.Results[0].Held || !r.Outcomes[0].Won {
		t.Errorf("got %+v, %v", r, err)
	}
	if n := conn.QueryNumber("SELECT COUNT(*) FROM attempts"); n != 2 {
		t.Errorf("got %d attempts, want 2", n)
	}
}

// Older programs leave rows that this one never writes.
func TestGuardsOfOlderRows(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	conn.execAll(holderStart + `; UPDATE simba_lease SET session = NULL WHERE name = 'b';
		INSERT INTO simba_timed_note VALUES ('a', 1, 'hidden', 9e15);
		INSERT INTO simba_note VALUES ('a', 5, 'kept')`)
	write := func(name string, version uint64) (backend.Note, bool, error) {
		lease := backend.Lease{Name: name, Token: 1000}
		return s.PutNote(s.Ctx, "me", lease, backend.Note{Version: version})
	}
	if _, held, err := write("b", 1); held || err != nil {
		t.Errorf("a lease without a session: held is %t, and the error is %v", held, err)
	}
	if note, _, err := write("a", 4); note.Text != "kept" || err != nil {
		t.Errorf("a version between those of the two rows: got %+v, %v", note, err)
	}
	_, _, err := write("a", 6)
	if hidden := conn.QueryNumber("SELECT COUNT(*) FROM simba_timed_note"); hidden > 0 || err != nil {
		t.Errorf("a greater version has left %d hidden rows; its error is %v", hidden, err)
	}
}
