package sqlite

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// A lease passes through 200 waiting sessions in the order in which they came. Each of them is notified once, and then needs one
// call to get the token and one to release the lease. The watches do not read their names.
func TestManySessionsAreServedInOrder(t *testing.T) {
	const sessions = 200
	stores := []*testStore{newStore(t, systemEnvironment())}
	for range 3 {
		stores = append(stores, openStore(t, stores[0].path, systemEnvironment()))
	}
	owner := stores[0].OpenSession(time.Hour)
	token := stores[0].MustAcquire(owner, "name")
	waiters := make([]*drivertest.Waiter, sessions)
	for i := range waiters {
		s := stores[i%len(stores)]
		waiters[i] = s.Enqueue("name", time.Hour)
	}
	var watches []*watch
	for _, s := range stores {
		drivertest.Eventually(t, "all watches know their places", func() bool { return len(s.watchesInQueue()) == sessions/len(stores) })
		watches = append(watches, s.watchesInQueue()...)
	}
	begun, repeated := time.Now(), 0
	stores[0].MustRelease(owner, "name", token)
	for _, w := range waiters {
		next := w.ExpectTurn("name")
		if next <= token {
			t.Fatalf("R19: the token %d came after %d", next, token)
		}
		token = next
		w.MustRelease(w.Session, "name", token)
	}
	t.Logf("%v for each session", time.Since(begun)/sessions)
	for _, w := range waiters {
		w.End()
		repeated += len(w.Reported)
	}
	reads := 0
	for _, w := range watches {
		if w.lastRead.After(begun) {
			reads++
		}
	}
	// Some watches may have been about to read when the test looked at their places. If a release made waiting clients read, almost
	// all of them would have done so.
	if reads > sessions/2 || repeated > reads {
		t.Errorf("after the first release, %d of %d watches have read their names, and %d notifications were repeated", reads, sessions, repeated)
	}
	if h := stores[0].Holder("name"); h.Held {
		t.Errorf("after all sessions were served, the holder is %+v", h)
	}
}

// watchesInQueue returns the watches of the store that know a place in a queue and have nothing to read.
func (s *testStore) watchesInQueue() (watches []*watch) {
	s.poller.mu.Lock()
	defer s.poller.mu.Unlock()
	for w := range s.poller.watches {
		w.mu.Lock()
		for _, p := range w.places {
			if p.own > 0 && len(w.changes) == 0 {
				watches = append(watches, w)
			}
		}
		w.mu.Unlock()
	}
	return watches
}

// The process of the session that waits next was killed. The lease passes to the session behind it when the killed one has
// expired, before or after it got the lease.
func TestNextWaitingProcessWasKilled(t *testing.T) {
	for _, expired := range []bool{false, true} {
		t.Run(fmt.Sprintf("expired=%t", expired), func(t *testing.T) {
			s := newStore(t, systemEnvironment())
			owner := s.OpenSession(time.Hour)
			token := s.MustAcquire(owner, "name")
			p := start(t, "queue", s.path, "name", "1s")
			p.Expect("queued")
			behind := s.Enqueue("name", time.Hour)
			p.Kill()
			if expired {
				killed := s.rawConn()
				drivertest.Eventually(t, "the killed session has expired", func() bool {
					return killed.queryNumber(t, fmt.Sprintf("SELECT count(*) FROM sessions WHERE deadline > %d", s.clock.Now())) == 2
				})
			}
			s.MustRelease(owner, "name", token)
			if got := behind.ExpectTurn("name"); got <= token {
				t.Errorf("R19: the token %d came after %d", got, token)
			}
		})
	}
}

func init() { roles["queue"] = queueRole }

// queueRole has the arguments PATH NAME LEASE. It waits in the queue of the name, which another process owns.
func queueRole(p *roleProcess) error {
	return withSession(p.args[0], p.duration(2), func(ctx context.Context, s *Store, session string) error {
		outcomes, err := s.Acquire(ctx, session, p.args[1:2], backend.EachOrQueue)
		if err != nil {
			return err
		}
		if outcomes[0].Queued {
			p.report("queued")
		}
		p.readCommand()
		return nil
	})
}

// A store notices a handover although it had to connect to the file again in the meantime.
func TestHandoverWhileTheStoreConnectsAgain(t *testing.T) {
	s := newStore(t, systemEnvironment())
	other := openStore(t, s.path, systemEnvironment())
	owner := other.OpenSession(time.Hour)
	token := other.MustAcquire(owner, "name")
	w := s.Enqueue("name", time.Hour)
	if err := s.reader.use(s.Ctx, func() error {
		other.MustRelease(owner, "name", token)
		return s.reader.disconnect()
	}); err != nil {
		t.Fatal(err)
	}
	w.ExpectTurn("name")
}

// records returns how many rows the tables have.
func (s *testStore) records(tables ...string) (n int64) {
	c := s.rawConn()
	for _, table := range tables {
		n += c.queryNumber(s.TB, "SELECT count(*) FROM "+table)
	}
	return n
}

// The number of records depends on the names in use, and not on how many names were used before.
func TestNamesAreForgotten(t *testing.T) {
	const batches, size = 20, 200
	c := &testClock{}
	s := newStore(t, c.environment())
	session := s.OpenSession(1000 * time.Hour)
	for i := range batches {
		names := make([]string, size)
		for k := range names {
			names[k] = fmt.Sprintf("order-%d-%d", i, k)
		}
		outcomes, err := s.Acquire(s.Ctx, session, names, backend.AllOrNone)
		if err != nil {
			t.Fatal(err)
		}
		for leases := range slices.Chunk(drivertest.Won(outcomes), 10) {
			if err := s.Release(s.Ctx, session, leases); err != nil {
				t.Fatal(err)
			}
		}
		c.advance(time.Second)
	}
	if n := s.records("leases"); n > 2*size {
		t.Errorf("after %d names were released, the table has %d rows", batches*size, n)
	}
}

// Sessions that own names, or wait for them, leave no records when they are closed or expire.
func TestEndedSessionsLeaveNoRecords(t *testing.T) {
	c := &testClock{}
	s := newStore(t, c.environment())
	for i := range 20 {
		owner, waiting := s.OpenSession(time.Minute), s.OpenSession(time.Minute)
		s.MustAcquireMany(owner, 100)
		s.MustAcquire(owner, fmt.Sprintf("contended-%d", i))
		s.MustQueue(waiting, fmt.Sprintf("contended-%d", i))
		if i%2 == 0 {
			for _, id := range []string{owner, waiting} {
				s.MustClose(id)
			}
		}
		c.advance(time.Minute)
	}
	for range 20 { // each new session removes a part
		s.OpenSession(time.Second)
		c.advance(time.Second)
	}
	if n := s.records("sessions", "leases", "queue"); n > 20 {
		t.Errorf("the tables have %d rows, want at most 20", n)
	}
}

// A new session removes an expired one, whichever of them has the greater id.
func TestSweepFindsSmallerIDs(t *testing.T) {
	testtier.Race(t)
	c := &testClock{}
	s := newStore(t, c.environment())
	for range 20 {
		s.OpenSession(time.Second)
		if n := s.records("sessions"); n != 1 {
			t.Fatalf("the table has %d sessions, want only the new one", n)
		}
		c.advance(time.Minute)
	}
}
