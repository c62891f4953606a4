package mysql

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// lockWaits returns how many transactions wait for a locked row. The server updates this table only if
// it was not read for a tenth of a second.
func (c *testConn) lockWaits() int64 {
	c.MustExec("SELECT SLEEP(0.15)")
	return c.QueryNumber("SELECT COUNT(*) FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT'")
}

// waitForLock waits until a transaction waits for a locked row.
func (c *testConn) waitForLock() {
	c.tb.Helper()
	drivertest.Eventually(c.tb, "a call waits for a locked row", func() bool { return c.lockWaits() > 0 })
}

// A call waits for several rows, one after the other, and each time less than the lock timeout. It must
// not write after Timeout.
func TestManyRowsAreLocked(t *testing.T) {
	t.Parallel()
	url := newDatabase(t, ownServer(t))
	s, first := openStore(t, url), connect(t, url)
	session := s.OpenSession(time.Hour)
	names := strings.Split("abcdefghijklmnopqrst", "")
	outcomes, err := s.Acquire(s.Ctx, session, names, backend.AllOrNone)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Release(s.Ctx, session, drivertest.Won(outcomes)); err != nil {
		t.Fatal(err)
	}
	locks := []*testConn{first}
	for range names[1:] {
		locks = append(locks, connect(t, "mysql://root@"+s.database))
	}
	for i, lock := range locks {
		lock.MustExec("BEGIN")
		lock.MustExec("SELECT * FROM simba_lease WHERE name = ? FOR UPDATE", names[i])
	}
	done := s.StartAcquire(s.Ctx, session, names...)
	first.waitForLock()
	hold := (Timeout + time.Second) / time.Duration(len(locks)) // far less than lockTimeout, so that the test may be late
	for _, lock := range locks {
		timer := time.NewTimer(hold)
		select {
		case r := <-done:
			t.Fatalf("the call did not wait for the lock: %+v", r)
		case <-timer.C:
		}
		lock.MustExec("ROLLBACK")
	}
	err = (<-done).Err
	wantError(t, err, ErrLocked)
	if !strings.Contains(err.Error(), "the server is slow, or") { // the procedure knows only the time
		t.Errorf("got %q, want both possible causes", err)
	}
	for _, name := range names {
		if h := s.Holder(name); h.Held {
			t.Errorf("a call that failed had an effect: %+v", h)
		}
	}
}

// A call that an administrator kills must end its transaction. Otherwise its rows would stay locked,
// and the next call over the same connection would commit it.
func TestKilledCall(t *testing.T) {
	s, lock := newTestStore(t)
	session := s.OpenSession(time.Hour)
	s.MustRelease(session, "second", s.MustAcquire(session, "second"))
	lock.MustExec("BEGIN")
	lock.MustExec("SELECT * FROM simba_lease WHERE name = 'second' FOR UPDATE")
	done := s.StartAcquire(s.Ctx, session, "first", "second")
	lock.waitForLock()
	connect(t, "mysql://root@"+s.database).MustExec("KILL QUERY " + strconv.FormatInt(lock.QueryNumber(
		"SELECT trx_mysql_thread_id FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT'"), 10))
	if r := <-done; r.Err == nil || isExpired(r.Err) {
		t.Fatalf("the killed call returned %+v", r)
	}
	lock.MustExec("ROLLBACK")
	drivertest.Eventually(t, "the transaction ends", func() bool {
		lock.MustExec("SELECT SLEEP(0.15)")
		return lock.QueryNumber("SELECT COUNT(*) FROM information_schema.innodb_trx") == 0
	})
}

// The server undoes a batch twice because of a deadlock, each time after it has sent the first outcome.
func TestDeadlockedBatchIsRepeated(t *testing.T) {
	s, lock := newTestStore(t)
	session := s.OpenSession(time.Hour)
	names := []string{"a", "b", "c"}
	for _, name := range names {
		s.MustRelease(session, name, s.MustAcquire(session, name))
	}
	lock.MustExec("BEGIN")
	for i := range 30 { // the server undoes the transaction that has written less
		lock.MustExec("INSERT INTO simba_note (name, version, note) VALUES (?, 1, '')", strconv.Itoa(i))
	}
	lock.MustExec("SELECT * FROM simba_lease WHERE name = 'c' FOR UPDATE")
	done := s.StartAcquire(s.Ctx, session, names...)
	for _, name := range []string{"b", "a"} {
		drivertest.Eventually(t, "the call waits or has ended", func() bool { return len(done) > 0 || lock.lockWaits() > 0 })
		lock.MustExec("SELECT * FROM simba_lease WHERE name = ? FOR UPDATE", name)
	}
	lock.MustExec("ROLLBACK")
	r := <-done
	if r.Err != nil || len(drivertest.Won(r.Outcomes)) != len(names) {
		t.Fatalf("the call returned %+v", r)
	}
	for _, o := range r.Outcomes {
		if h := s.Holder(o.Name); h.Session != session || h.Token != o.Token {
			t.Errorf("the call returned %+v, but the store has %+v", o, h)
		}
	}
}
