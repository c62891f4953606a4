package mysql

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// Several statements can grant a lease, and each has a copy of the conditions. These tests write a
// state into the tables, and try each statement on it. They are not parallel, because they make the
// shared server read-only.

// guardsStart has the sessions me, next and last. The first has released the lease a.
const guardsStart = `DELETE FROM simba_lease; DELETE FROM simba_queue; UPDATE simba_floor SET token = 0;
	DELETE FROM simba_note;
	REPLACE INTO simba_session SELECT id, '', 864e8, {{now}} + 864e8
	FROM (SELECT 'me' AS id UNION SELECT 'next' UNION SELECT 'last') ids;
	INSERT INTO simba_lease (name, session, token, released) VALUES ('a', 'me', 1, TRUE);`

// These statements change guardsStart.
const (
	twoWait = `INSERT INTO simba_queue VALUES ('a', 1, 'next'), ('a', 2, 'last');
		UPDATE simba_lease SET queued = TRUE;`
	setReadOnly = "SET GLOBAL read_only = 1;"
)

func heldBy(id string) string {
	return "UPDATE simba_lease SET released = FALSE, session = '" + id + "';"
}

func expire(id string) string {
	return "UPDATE simba_session SET expires_at = 1 WHERE id = '" + id + "';"
}

// execAll runs statements that may have the placeholders of the schema.
func (c *testConn) execAll(statements string) {
	c.MustExec("SET time_zone = '+00:00'")
	for statement := range strings.SplitSeq(strings.TrimSuffix(statements, ";"), ";") {
		c.MustExec(placeholders.Replace(statement))
	}
}

// inState runs a subtest after guardsStart and the changes.
func (s *store) inState(t *testing.T, conn *testConn, name, changes string, test func(*testing.T)) {
	defer conn.MustExec("SET GLOBAL read_only = 0")
	conn.execAll(guardsStart + changes)
	s.exchangePause.Store(0)
	t.Run(name, test)
}

// wantOwner checks the row of the lease a. An empty id means that the lease is released.
func (c *testConn) wantOwner(t *testing.T, id string) {
	t.Helper()
	const query = "SELECT IF(released, '', session) FROM simba_lease WHERE name = 'a'"
	var got string
	if err := c.QueryRowContext(t.Context(), query).Scan(&got); err != nil || got != id {
		t.Errorf("the owner is %q, want %q; the error is %v", got, id, err)
	}
}

// acquireWith lets the session me ask for the lease a, and begins with the named statement.
func (s *store) acquireWith(statement string) ([]backend.Outcome, error) {
	switch statement {
	case "simba_acquire":
		return s.acquireEach(s.Ctx, "me", []string{"a", "b"}, backend.Each)
	case "simba_exchange":
		return s.Acquire(s.Ctx, "me", []string{"a", "b"}, backend.Each)
	}
	s.known.attempted([]backend.Outcome{{Name: "a"}})
	return s.Acquire(s.Ctx, "me", []string{"a"}, backend.Each)
}

func TestGuardsOfAnAcquisition(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	const ahead = "UPDATE simba_lease SET token = 9e15;" // of the clock, so each grant adds one
	for _, c := range []struct {
		name, changes, owner string
		token                uint64 // 0 if it comes from the clock
		err                  error
	}{
		{name: "free", owner: "me"},
		{name: "held", changes: heldBy("last"), owner: "last"},
		{name: "owned already", changes: heldBy("me"), owner: "me", token: 1},
		{name: "sessions wait", changes: twoWait, owner: "next"},
		{name: "the session has expired", changes: expire("me"), err: backend.ErrExpired},
		{name: "the server is read-only", changes: setReadOnly, err: ErrReadOnly},
		{name: "the token is ahead", changes: ahead, owner: "me", token: 9e15 + 1},
		{name: "the row was removed", owner: "me", token: 9e15 + 1,
			changes: "DELETE FROM simba_lease; UPDATE simba_floor SET token = 9e15"},
		{name: "the clock was set back", owner: "last",
			changes: heldBy("last") + "UPDATE simba_session SET expires_at = 9e15"},
	} {
		for _, statement := range []string{"acquireSQL", "simba_acquire", "simba_exchange"} {
			s.inState(t, conn, statement+"/"+c.name, c.changes, func(t *testing.T) {
				outcomes, err := s.acquireWith(statement)
				conn.wantOwner(t, c.owner)
				if !errors.Is(err, c.err) {
					t.Errorf("got the error %v, want %v", err, c.err)
				}
				if err != nil {
					return
				}
				if o := outcomes[0]; o.Won != (c.owner == "me") || c.token > 0 && o.Token != c.token {
					t.Errorf("got the outcome %+v", o)
				}
			})
		}
	}
}

func TestGuardsOfAHandover(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	for _, c := range []struct{ name, changes, owner string }{
		{"vacant", "", "next"},
		{"the next has expired", expire("next"), "last"},
		{"acquired meanwhile", heldBy("me"), "me"},
	} {
		s.inState(t, conn, c.name, twoWait+c.changes, func(t *testing.T) {
			conn.MustExec("CALL simba_pass_on('a')")
			conn.wantOwner(t, c.owner)
		})
	}
	s.OpenSession(time.Hour) // so the store knows its server
	s.inState(t, conn, "the server is read-only", heldBy("me")+setReadOnly, func(t *testing.T) {
		if s.confirmHandovers(s.Ctx, "me", []backend.Lease{{Name: "a", Token: 1}}) {
			t.Error("the lease is confirmed")
		}
		p := &poller{store: s.Store, session: "me"}
		p.awaited.Name = "a"
		if l, _ := p.claim(s.Ctx, *s.granting.Load()); l.Session == "me" {
			t.Error("the lease is claimed")
		}
	})
}

func TestGuardsOfTake(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	for _, c := range []struct {
		name, changes, taker, owner string
		err                         error
	}{
		{"held", heldBy("me"), "last", "last", nil},
		{"released", "", "last", "", nil},
		{"the owner itself", heldBy("me"), "me", "me", nil},
		{"the owner has expired", heldBy("me") + expire("me"), "last", "me", nil},
		{"the taker has expired", heldBy("me") + expire("last"), "last", "me", backend.ErrExpired},
		{"the server is read-only", heldBy("me") + setReadOnly, "last", "me", ErrReadOnly},
	} {
		s.inState(t, conn, c.name, c.changes, func(t *testing.T) {
			taken, _, err := s.Take(s.Ctx, c.taker, backend.Holder{Name: "a", Session: "me", Token: 1})
			token := conn.QueryNumber("SELECT token FROM simba_lease")
			if taken != (c.owner == "last") || taken != (token > 1) || !errors.Is(err, c.err) {
				t.Errorf("got %v, %v, and the token is %d", taken, err, token)
			}
			conn.wantOwner(t, c.owner)
		})
	}
}

// A call that reports the grant of a different transaction must write afterwards; see confirmSQL.
func TestGuardsOfDurability(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	conn.MustExec(`CREATE TRIGGER count_writes BEFORE UPDATE ON simba_session
		FOR EACH ROW SET NEW.label = CONCAT(OLD.label, IF(NEW.expires_at = OLD.expires_at, '', '.'))`)
	for _, c := range []struct {
		name   string
		writes int64
		call   func() error
	}{
		{"Acquire", 1, func() error { _, err := s.acquireWith("acquireSQL"); return err }},
		{"Renew", 2, func() error { _, err := s.Renew(s.Ctx, "me", 0, true); return err }},
		{"Take", 1, func() error {
			_, _, err := s.Take(s.Ctx, "me", backend.Holder{Name: "a", Session: "last"})
			return err
		}},
	} {
		s.inState(t, conn, c.name, heldBy("me"), func(t *testing.T) {
			err := c.call()
			writes := conn.QueryNumber("SELECT LENGTH(label) FROM simba_session WHERE id = 'me'")
			if err != nil || writes != c.writes {
				t.Errorf("got %d writes and the error %v, want %d writes", writes, err, c.writes)
			}
		})
	}
}

// A procedure checks again before it commits, because it may have waited for locks.
func TestGuardsOfTheCommit(t *testing.T) {
	testtier.Core(t)
	for _, procedure := range []string{"simba_acquire", "simba_exchange"} {
		s, conn := newTestStore(t)
		s.inState(t, conn, procedure+"/the server becomes read-only", "", func(t *testing.T) {
			s.wantRefusalAfterDemotion(t, conn, procedure)
			conn.wantOwner(t, "")
		})

		// The trigger moves the clock of the store's connection a minute ahead.
		const jump = "CREATE TRIGGER jump BEFORE UPDATE ON simba_lease FOR EACH ROW SET time_zone = '+00:01'"
		s.inState(t, conn, procedure+"/the time is over", jump, func(t *testing.T) {
			_, err := s.acquireWith(procedure)
			wantError(t, err, ErrLocked)
			conn.wantOwner(t, "")
		})
	}
}

// wantRefusalAfterDemotion makes the server read-only while a procedure runs.
func (s *store) wantRefusalAfterDemotion(t *testing.T, conn *testConn, procedure string) {
	t.Helper()
	// The view makes a procedure wait after its first check, when it reads the session. A locked
	// row would not do, because read_only waits for statements that write.
	conn.MustExec("RENAME TABLE simba_session TO sessions")
	defer conn.MustExec("RENAME TABLE simba_session TO waiting, sessions TO simba_session")
	conn.MustExec("CREATE VIEW simba_session AS SELECT * FROM sessions WHERE GET_LOCK(DATABASE(), 60)")
	conn.MustExec("DO GET_LOCK(DATABASE(), 0)")
	done := make(chan error, 1)
	go func() { done <- s.callProcedure(procedure) }()
	drivertest.Eventually(t, "the call waits", func() bool {
		return conn.QueryNumber(`SELECT COUNT(*) FROM information_schema.processlist
					WHERE db = DATABASE() AND state = 'User lock'`) > 0
	})
	conn.MustExec(setReadOnly)
	conn.MustExec("DO RELEASE_LOCK(DATABASE())")
	// On a busy machine, the call may be out of time too.
	if err := <-done; !errors.Is(err, ErrReadOnly) && !errors.Is(err, ErrLocked) {
		t.Errorf("got the error %v", err)
	}
}

// Triggers make the changes that a concurrent call could make.
func TestGuardsOfTheAnswer(t *testing.T) {
	testtier.Core(t)
	s, conn := newTestStore(t)
	const onInsert = `DROP TRIGGER IF EXISTS rival;
		CREATE TRIGGER rival BEFORE INSERT ON simba_lease FOR EACH ROW `
	changes := onInsert + "SET NEW.session = IF(NEW.name = 'b', 'last', NEW.session)"
	s.inState(t, conn, "a different session wins with the same token", changes, func(t *testing.T) {
		if outcomes, done, err := s.tryExchange(s.Ctx, "me", nil, []string{"a", "b"}); done {
			t.Errorf("got %+v, %v", outcomes, err)
		}
	})
	changes = heldBy("me") + onInsert + "DELETE FROM simba_session"
	s.inState(t, conn, "the session ends before the confirmation", changes, func(t *testing.T) {
		if outcomes, err := s.acquireWith("simba_acquire"); !isExpired(err) {
			t.Errorf("got %+v, %v", outcomes, err)
		}
	})
}
