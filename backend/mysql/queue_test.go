package mysql

import (
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// Waiting sessions get the lease in the order in which they came. The number of statements for each of them does not
// depend on how many wait.
func TestQueueOfManySessions(t *testing.T) {
	s, conn := newTestStore(t)
	statements := func() int64 {
		return conn.globalStatus("Questions")
	}
	const waiting = 200
	serve := s.LineUp(waiting)
	before := statements()
	serve()
	if n := statements() - before; n > 5*waiting {
		t.Errorf("%d sessions needed %d statements", waiting, n)
	}
	last := s.Holder("name")
	s.MustRelease(last.Session, "name", last.Token)
	if n := conn.QueryNumber("SELECT COUNT(*) FROM simba_queue"); n != 0 {
		t.Errorf("%d rows are left in the queue", n)
	}
}

// The processes of the first two sessions in the queue have died: one session has expired, and the other one was deleted
// by hand. The third one gets the lease.
func TestNextInQueueHasDied(t *testing.T) {
	s, conn := newTestStore(t)
	owner, expired, deleted, alive := s.OpenSession(time.Hour), s.OpenSession(time.Hour), s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	token := s.MustAcquire(owner, "name")
	for _, session := range []string{expired, deleted, alive} {
		s.MustQueue(session, "name")
	}
	conn.MustExec("UPDATE simba_session SET expires_at = 1 WHERE id = ?", expired)
	conn.MustExec("DELETE FROM simba_session WHERE id = ?", deleted)
	s.MustRelease(owner, "name", token)
	if h := s.Holder("name"); h.Session != alive {
		t.Errorf("after the release, the holder is %+v, want %s", h, alive)
	}
	if n := conn.QueryNumber("SELECT COUNT(*) FROM simba_queue"); n != 0 {
		t.Errorf("%d rows are left in the queue", n)
	}
}

// While a sweep waits for the row of a vacant lease, a new session acquires the lease. The sweep must not free it.
func TestLeaseIsAcquiredDuringSweep(t *testing.T) {
	s, lock := newTestStore(t)
	ended := s.OpenSession(time.Hour)
	s.MustAcquire(ended, "name")
	s.MustClose(ended)
	lock.MustExec("BEGIN")
	lock.MustExec("SELECT * FROM simba_lease WHERE name = 'name' FOR UPDATE")
	swept := make(chan error, 1)
	sweeper := connect(t, "mysql://root@"+s.database)
	sweeper.MustExec("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
	go func() { swept <- sweeper.TryExec("CALL simba_sweep()") }()
	lock.waitForLock()
	owner := s.OpenSession(time.Hour)
	lock.MustExec("UPDATE simba_lease SET session = ?, token = token + 1 WHERE name = 'name'", owner)
	lock.MustExec("COMMIT")
	if err := <-swept; err != nil {
		t.Fatal(err)
	}
	if h := s.Holder("name"); h.Session != owner {
		t.Errorf("after the sweep, the holder is %+v, want %s", h, owner)
	}
}

// Handovers are confirmed only if the session is alive, and has each of the leases.
func TestConfirmHandovers(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	for change, want := range map[string]bool{
		"DO 0": true,
		"UPDATE simba_lease SET token = token + 1 WHERE name = 'b'": false,
		"UPDATE simba_lease SET released = TRUE WHERE name = 'b'":   false,
		"UPDATE simba_lease SET session = 'other' WHERE name = 'b'": false,
		"DELETE FROM simba_lease WHERE name = 'b'":                  false,
		"UPDATE simba_session SET expires_at = 1":                   false,
	} {
		session := s.OpenSession(time.Hour)
		leases := []backend.Lease{
			{Name: "a", Token: s.MustAcquire(session, "a")}, {Name: "b", Token: s.MustAcquire(session, "b")},
		}
		conn.MustExec(change)
		if got := s.confirmHandovers(s.Ctx, session, leases); got != want {
			t.Errorf("%s: confirmed is %v", change, got)
		}
		s.MustClose(session)
	}
}

func TestWatchPassesGrantedLease(t *testing.T) {
	s, _ := newTestStore(t)
	s.WantGrantedLease()
}
