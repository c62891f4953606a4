package mysql

import (
	"fmt"
	"testing"
	"time"
)

// withSlowScans returns a connection to a store in which a backup keeps 62,500 deleted rows.
func withSlowScans(t *testing.T) *testConn {
	s, conn := newTestStore(t)
	backup := connect(t, "mysql://root@"+s.database)
	backup.MustExec("START TRANSACTION WITH CONSISTENT SNAPSHOT")
	t.Cleanup(func() { backup.MustExec("ROLLBACK") })
	conn.MustExec("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
	// MySQL's default is too short for the names of a sweep.
	conn.MustExec("SET SESSION group_concat_max_len = " + settings["group_concat_max_len"])
	conn.MustExec(`INSERT INTO simba_lease (name, token, released)
		WITH RECURSIVE n (i) AS (SELECT 100 UNION ALL SELECT i + 1 FROM n WHERE i < 349)
		SELECT CONCAT(a.i, b.i), 1, TRUE FROM n a, n b ORDER BY 1`)
	conn.MustExec("DELETE FROM simba_lease")
	return conn
}

// Scans are also slow on a busy server. If each were followed by a pause, free rows would be added
// faster than they are deleted.
func TestSlowSweepsKeepUp(t *testing.T) {
	conn := withSlowScans(t)
	conn.MustExec(`INSERT INTO simba_lease (name, token, released)
		WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 500)
		SELECT CONCAT('free-', i), 1, TRUE FROM n`)
	for range 3 {
		conn.MustExec("CALL simba_sweep()")
	}
	if left := conn.QueryNumber("SELECT COUNT(*) FROM simba_lease"); left > 0 {
		t.Errorf("three sweeps have left %d of 500 free rows", left)
	}
}

// While a backup keeps deleted rows, most sweeps must not scan them, and free rows are still deleted.
func TestSweepDuringBackup(t *testing.T) {
	conn := withSlowScans(t)
	conn.MustExec("INSERT INTO simba_lease (name, token, released) VALUES ('free', 1, TRUE)")

	// A sweep that scans deletes the row.
	const calls = 12
	scans := 0
	for range calls {
		conn.MustExec("CALL simba_sweep()")
		if conn.QueryNumber("SELECT COUNT(*) FROM simba_lease WHERE name = 'free'") == 0 {
			scans++
			conn.MustExec("INSERT INTO simba_lease (name, token, released) VALUES ('free', 1, TRUE)")
		}
	}
	if scans == 0 || scans > calls/2 {
		t.Fatalf("%d of %d sweeps have scanned 62,500 deleted rows", scans, calls)
	}
	for range conn.QueryNumber("SELECT calls + 1 FROM simba_sweep_pause") {
		conn.MustExec("CALL simba_sweep()")
	}
	if conn.QueryNumber("SELECT COUNT(*) FROM simba_lease WHERE name = 'free'") > 0 {
		t.Error("the sweeps have not resumed")
	}
}

// A user who has grants only on the tables of revision 2 can sweep.
func TestSweepWithoutNewGrants(t *testing.T) {
	url, conn := oldDatabase(t, revision2)
	grants := []string{"EXECUTE ON *"}
	for _, table := range []string{"session", "lease", "queue", "floor"} {
		grants = append(grants, "SELECT, INSERT, UPDATE, DELETE ON simba_"+table)
	}
	mustMigrate(t, url)
	app := connect(t, newUser(t, url, grants...))
	s := openStore(t, url)
	ended, alive := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	for i := range 3 {
		s.MustAcquire(ended, fmt.Sprint("vacant-", i))
	}
	s.MustAcquire(alive, "held")
	s.MustClose(ended)
	app.MustExec("CALL simba_sweep()")
	if n := conn.QueryNumber("SELECT COUNT(*) FROM simba_lease"); n != 1 || s.Holder("held").Session != alive {
		t.Errorf("the sweep has left %d rows, want only the one that is held", n)
	}
}
