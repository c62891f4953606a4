package redis

import (
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// owner is a session that holds a lease, and its local deadline (R8).
type owner struct {
	session  string
	token    uint64
	deadline time.Time
}

// startOwner opens a session that holds name.
func (s *store) startOwner(lease time.Duration, name string) owner {
	s.TB.Helper()
	o := owner{session: s.OpenSession(lease)}
	o.token = s.MustAcquire(o.session, name)
	sent := time.Now()
	o.deadline = sent.Add(s.MustRenew(o.session).Remaining)
	return o
}

// acquireEventually tries to acquire a name until it succeeds. It opens a new session when the last one has expired. It returns the
// time of the success and the token.
func (s *store) acquireEventually(lease time.Duration, name string) (won time.Time, token uint64) {
	s.TB.Helper()
	session := ""
	drivertest.Eventually(s.TB, "the name is acquired", func() bool {
		if session == "" {
			grant, err := s.Open(s.Ctx, lease, "next")
			if err != nil {
				return false // the server is not ready yet
			}
			session = grant.Session
		}
		if _, err := s.Renew(s.Ctx, session, 0, false); err != nil {
			session = ""
			return false
		}
		outcomes, err := s.Acquire(s.Ctx, session, []string{name}, backend.Each)
		if err != nil || !outcomes[0].Won {
			return false
		}
		won, token = time.Now(), outcomes[0].Token
		return true
	})
	return won, token
}

// expectLater checks that another session got the lease only after the deadline of the owner, and with a higher token.
func (o owner) expectLater(tb testing.TB, won time.Time, token uint64) {
	tb.Helper()
	if won.Before(o.deadline) {
		tb.Errorf("another session got the lease %v before its owner's deadline", o.deadline.Sub(won))
	}
	if token <= o.token {
		tb.Errorf("R19: token %d came after %d", token, o.token)
	}
}

const shortLease = 1200 * time.Millisecond

// restart kills a server and starts it again. Data in memory are lost.
func restart(tb testing.TB, server *servers.Server) {
	tb.Helper()
	server.Kill()
	if err := server.Start(tb.Context()); err != nil {
		tb.Fatal(err)
	}
}

// A server that was restarted without its data does not know the owners of leases. It grants nothing until their deadlines have
// passed.
func TestRestartWithoutData(t *testing.T) {
	testtier.Alone(t)
	server := startServer(t)
	ns := newNamespace()
	s := openGranting(t, server, ns)
	o := s.startOwner(shortLease, "name")
	restart(t, server)
	restarted := time.Now()
	won, token := s.acquireEventually(shortLease, "name")
	o.expectLater(t, won, token)
	if took := won.Sub(restarted); took > 2*shortLease {
		t.Errorf("the lease was granted only after %v", took)
	}
	s.WantExpired(o.session)
}

// Shows that the withheld grants are necessary: without them, TestRestartWithoutData would find two owners.
func TestRestartWithoutWithholding(t *testing.T) {
	server := startServer(t)
	ns := newNamespace()
	s := openGranting(t, server, ns)
	o := s.startOwner(waitLimit, "name")
	restart(t, server)
	allowGrants(t, rawClient(t, server), ns)
	won, token := s.acquireEventually(waitLimit, "name")
	if !won.Before(o.deadline) || token <= o.token {
		t.Errorf("acquired %v after the deadline, with token %d after %d; want a time before the deadline", won.Sub(o.deadline), token, o.token)
	}
}

// A server that was restarted with old data lacks the latest sessions and leases.
func TestRestartWithOldData(t *testing.T) {
	server := startServer(t)
	ns := newNamespace()
	s := openGranting(t, server, ns)
	saved := s.OpenSession(waitLimit) // its duration is the longest in the old data
	s.MustAcquire(saved, "kept")
	admin := rawClient(t, server)
	if err := admin.Save(s.Ctx).Err(); err != nil {
		t.Fatal(err)
	}
	lost := s.OpenSession(waitLimit)
	token := s.MustAcquire(lost, "name")
	restart(t, server)
	s.WantExpired(lost)
	next := s.OpenSession(shortLease)
	if o := s.TryAcquire(next, "name"); o.Won || o.Holder.Held {
		t.Errorf("right after the restart: %+v", o)
	}
	if h := s.Holder("kept"); h.Session != saved {
		t.Errorf("the saved lease is held by %+v", h)
	}
	if wait := s.withheld(admin); wait < waitLimit/2 || wait > waitLimit {
		t.Errorf("grants are withheld for %v; the longest lease is %v", wait, waitLimit)
	}
	allowGrants(t, admin, ns) // as if the time had passed
	if again := s.MustAcquire(next, "name"); again <= token {
		t.Errorf("R19: token %d came after %d", again, token)
	}
}

// withheld returns for how long the server withholds grants, according to its META key.
func (s *store) withheld(c *goredis.Client) time.Duration {
	s.TB.Helper()
	until, err := c.HGet(s.Ctx, s.key("meta"), "until").Int64()
	if err != nil {
		s.TB.Fatal(err)
	}
	return time.Until(time.UnixMicro(until))
}

// The address may lead to another server, which has been up for a long time but does not know the namespace. It grants nothing
// until the deadlines of leases from the first server have passed.
func TestOtherServerAtAddress(t *testing.T) {
	before, ns := startServer(t), newNamespace()
	s := openGranting(t, before, ns)
	other := rawClient(t, shared.For(t))
	drivertest.Eventually(t, "the other server has been up for longer than the lease", func() bool {
		info, err := other.Info(t.Context(), "server").Result()
		uptime, _ := strconv.Atoi(infoField(info, "uptime_in_seconds"))
		return err == nil && uptime >= 3
	})
	o := s.startOwner(shortLease, "name")
	before.Kill()
	won, token := openStore(t, namespaceURL(shared.For(t), ns)).acquireEventually(shortLease, "name")
	o.expectLater(t, won, token)
}

// An outcome has the time for which grants are withheld, but only if the name is free.
func TestOutcomesWhileWithheld(t *testing.T) {
	s := openStore(t, namespaceURL(shared.For(t), newNamespace()))
	session := s.OpenSession(waitLimit)
	o := s.TryAcquire(session, "name")
	if o.Won || o.Holder.Held || o.Withheld < waitLimit/2 || o.Withheld > waitLimit {
		t.Errorf("with a lease duration of %v, the outcome is %+v", waitLimit, o)
	}
	s.endWithholding(rawClient(t, shared.For(t)))
	s.MustAcquire(session, "name")
	if o := s.TryAcquire(s.OpenSession(waitLimit), "name"); !o.Holder.Held || o.Withheld != 0 {
		t.Errorf("the outcome for a held name is %+v", o)
	}
}

// After MigrateNew, the server grants leases at once, even to sessions that were opened before.
func TestMigrate(t *testing.T) {
	for what, waiting := range map[string]bool{"unused": false, "with a session that waits": true} {
		t.Run(what, func(t *testing.T) {
			s := openStore(t, namespaceURL(shared.For(t), newNamespace()))
			session := ""
			if waiting {
				session = s.OpenSession(waitLimit)
				if o := s.TryAcquire(session, "name"); o.Won {
					t.Fatalf("a server that does not know the namespace granted %+v", o)
				}
			}
			if err := s.MigrateNew(s.Ctx); err != nil {
				t.Fatal(err)
			}
			if !waiting {
				session = s.OpenSession(waitLimit)
			}
			token := s.MustAcquire(session, "name")
			if err := s.MigrateNew(s.Ctx); err != nil {
				t.Errorf("the second Migrate returned %v", err)
			}
			if h := s.Holder("name"); h.Session != session || h.Token != token {
				t.Errorf("the lease is held by %+v", h)
			}
		})
	}
}

// MigrateNew fails if the namespace has sessions from before a restart: they may hold leases that the server has lost.
func TestMigrateWithOldSessions(t *testing.T) {
	for what, noticed := range map[string]bool{"at once": false, "after a session has noticed the restart": true} {
		t.Run(what, func(t *testing.T) {
			server := startServer(t)
			s := openGranting(t, server, newNamespace())
			before := s.OpenSession(waitLimit)
			if err := rawClient(t, server).Save(s.Ctx).Err(); err != nil {
				t.Fatal(err)
			}
			s.MustAcquire(before, "name") // lost with the restart
			restart(t, server)
			next := s.OpenSession(waitLimit)
			if noticed {
				s.MustRenew(next)
			}
			err := s.MigrateNew(s.Ctx)
			if !errors.Is(err, ErrInherited) {
				t.Errorf("Migrate returned %v", err)
			}
			expectError(t, err, "is not new", "again in ")
			if o := s.TryAcquire(next, "name"); o.Won {
				t.Errorf("the lease was granted: %+v", o)
			}
		})
	}
}

// After a restart with old data, the server does not use a lost revision again for another list. Otherwise the owner would not
// get the new list.
func TestRevisionsAfterOldData(t *testing.T) {
	server := startServer(t)
	s := openGranting(t, server, newNamespace())
	session := s.OpenSession(waitLimit)
	leases := s.MustAcquireAll(session, "a", "b")
	if err := rawClient(t, server).Save(s.Ctx).Err(); err != nil {
		t.Fatal(err)
	}
	s.MustAcquire(session, "lost")
	known := s.MustRenew(session).Revision
	restart(t, server)
	s.MustRelease(session, "a", leases[0].Token)
	r, err := s.Renew(s.Ctx, session, known, false)
	if err != nil || r.Revision == known || !slices.Equal(r.Leases, leases[1:]) {
		t.Errorf("the session knew revision %d of %v and a third lease; the renewal returned %+v, %v", known, leases, r, err)
	}
}

// If the server's clock was ahead and is set back, no session and no withholding lasts longer than one lease duration from then.
func TestClockSetBack(t *testing.T) {
	s := testStore(t)
	admin := rawClient(t, shared.For(t))
	owner, next := s.OpenSession(waitLimit), s.OpenSession(waitLimit)
	s.MustAcquire(owner, "name")
	ahead := float64(time.Now().AddDate(1, 0, 0).UnixMicro())
	server := admin.HGet(s.Ctx, s.key("leases"), "#granting").Val()
	for _, err := range []error{
		admin.HDel(s.Ctx, s.key("leases"), "#granting").Err(),
		admin.ZAdd(s.Ctx, s.key("sessions"), goredis.Z{Score: ahead, Member: owner}).Err(),
		admin.HSet(s.Ctx, s.key("meta"), "withholding", server, "until", int64(ahead), "withheld", waitLimit.Microseconds()).Err(),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if h := s.Holder("name"); !h.Held || h.Remaining > waitLimit {
		t.Errorf("with a lease duration of %v, the holder is %+v", waitLimit, h)
	}
	if o := s.TryAcquire(next, "free"); o.Withheld <= 0 || o.Withheld > waitLimit {
		t.Errorf("with a lease duration of %v, the outcome is %+v", waitLimit, o)
	}
	if deadline := admin.ZScore(s.Ctx, s.key("sessions"), owner).Val(); time.Until(time.UnixMicro(int64(deadline))) > waitLimit {
		t.Errorf("the session expires only at %v", time.UnixMicro(int64(deadline)))
	}
}

// A session asks for a lease that the server says it holds. The record may be out of date: another session may have acquired the
// name later. While grants are withheld, the session does not get the lease, and the record stays as it is.
func TestOwnLeaseWhileWithheld(t *testing.T) {
	t.Run("same clock", func(t *testing.T) { testOwnLeaseWhileWithheld(t, 0) })
	t.Run("clock behind", func(t *testing.T) { testOwnLeaseWhileWithheld(t, time.Hour) })
}

// testOwnLeaseWhileWithheld restarts the server with a clock that is behind that of the server before.
func testOwnLeaseWhileWithheld(t *testing.T, behind time.Duration) {
	server := startServer(t, "--appendonly", "yes", "--appendfsync", "always")
	s := openGranting(t, server, newNamespace())
	if err := rawClient(t, server).HSet(s.Ctx, s.key("leases"), "#last", time.Now().Add(behind).UnixMicro()).Err(); err != nil {
		t.Fatal(err)
	}
	session := s.OpenSession(waitLimit)
	token := s.MustAcquire(session, "name")
	restart(t, server)
	outcomes, err := s.Acquire(s.Ctx, session, []string{"free", "name"}, backend.Each)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range outcomes {
		if o.Won || o.Holder.Held {
			t.Errorf("got %+v", o)
		}
	}
	if r := s.MustRenew(session); len(r.Leases) != 1 || r.Leases[0].Token != token {
		t.Errorf("the session holds %v", r.Leases)
	}
}

// Old data may say that a name belongs to its previous owner. That session does not get the lease while the last owner relies on
// it, and gets it later with a higher token.
func TestRestartWithPreviousOwner(t *testing.T) {
	testtier.Core(t)
	server := startServer(t)
	s := openGranting(t, server, newNamespace())
	admin := rawClient(t, server)
	previous, last := s.OpenSession(waitLimit), s.OpenSession(waitLimit)
	token := s.MustAcquire(previous, "name")
	if err := admin.Save(s.Ctx).Err(); err != nil {
		t.Fatal(err)
	}
	s.MustRelease(previous, "name", token)
	token = s.MustAcquire(last, "name")
	restart(t, server)
	if h := s.Holder("name"); h.Session != previous {
		t.Fatalf("the test is broken: the data are not old: %+v", h)
	}
	for _, mode := range []backend.Mode{backend.Each, backend.AllOrNone} {
		if outcomes, err := s.Acquire(s.Ctx, previous, []string{"name"}, mode); err != nil || outcomes[0].Won {
			t.Errorf("while another session relies on the lease: %+v, %v", outcomes, err)
		}
	}
	s.endWithholding(admin)
	again := s.MustAcquire(previous, "name")
	if again <= token {
		t.Errorf("R19: token %d came after %d", again, token)
	}
	if same := s.MustAcquire(previous, "name"); same != again {
		t.Errorf("R30: the token changed from %d to %d", again, same)
	}
	if r := s.MustRenew(previous); len(r.Leases) != 1 || r.Leases[0].Token != again {
		t.Errorf("the session holds %v", r.Leases)
	}
}

// endWithholding makes the server grant leases from now on. Unlike after allowGrants, a session that asks for a lease from before gets
// a new token.
func (s *store) endWithholding(c *goredis.Client) {
	s.TB.Helper()
	now, err := c.Time(s.Ctx).Result()
	if err == nil {
		err = c.HSet(s.Ctx, s.key("meta"), "until", now.UnixMicro()).Err()
	}
	if err != nil {
		s.TB.Fatal(err)
	}
}

// A server process that stops being the master and becomes it again may lack leases that another master has granted meanwhile. It
// withholds grants.
func TestMasterAgain(t *testing.T) {
	server := startServer(t)
	s := openGranting(t, server, newNamespace())
	session := s.OpenSession(waitLimit)
	s.MustAcquire(session, "name")
	admin := rawClient(t, server)
	for _, args := range [][]any{{"replicaof", "127.0.0.1", "1"}, {"replicaof", "no", "one"}} {
		if err := admin.Do(s.Ctx, args...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	if o := s.TryAcquire(session, "other"); o.Won || o.Holder.Held {
		t.Errorf("right after the server became the master again: %+v", o)
	}
	if wait := s.withheld(admin); wait < waitLimit/2 || wait > waitLimit {
		t.Errorf("grants are withheld for %v; the longest lease is %v", wait, waitLimit)
	}
	s.endWithholding(admin)
	s.MustAcquire(session, "other")
}

// A watch reports a free name when the server grants leases again.
func TestWatchWhileWithheld(t *testing.T) {
	server := startServer(t)
	ns := newNamespace()
	s := openStore(t, namespaceURL(server, ns))
	session := s.OpenSession(shortLease)
	if o := s.TryAcquire(session, "name"); o.Won {
		t.Fatalf("a server that has just started granted %+v", o)
	}
	until := time.Now().Add(s.withheld(rawClient(t, server)))
	w := s.StartWatch("name")
	w.Await("name")
	if early := time.Until(until); early > 0 {
		t.Errorf("the watch reported the name %v too early", early)
	}
	s.MustAcquire(s.OpenSession(shortLease), "name")
}

// After FLUSHALL, the server grants nothing for one lease duration, and tokens are higher than before.
func TestFlushAll(t *testing.T) {
	server := startServer(t)
	s := openGranting(t, server, newNamespace())
	o := s.startOwner(shortLease, "name")
	if err := rawClient(t, server).FlushAll(s.Ctx).Err(); err != nil {
		t.Fatal(err)
	}
	won, token := s.acquireEventually(shortLease, "name")
	o.expectLater(t, won, token)
	s.WantExpired(o.session)
}

// Tokens, sessions and leases survive a restart with the data.
func TestRestartWithData(t *testing.T) {
	server := startServer(t, "--appendonly", "yes", "--appendfsync", "always")
	ns := newNamespace()
	s := openGranting(t, server, ns)
	kept, closed := s.OpenSession(waitLimit), s.OpenSession(waitLimit)
	token := s.MustAcquire(kept, "kept")
	released := s.MustAcquire(kept, "released")
	s.MustRelease(kept, "released", released)
	s.MustAcquire(closed, "closed")
	s.MustClose(closed)
	restart(t, server)
	if r := s.MustRenew(kept); len(r.Leases) != 1 {
		t.Errorf("the session holds %v", r.Leases)
	}
	if wait := s.withheld(rawClient(t, server)); wait < waitLimit/2 {
		t.Errorf("a renewal did not detect the restart: grants are withheld for %v", wait)
	}
	allowGrants(t, rawClient(t, server), ns)
	s.WantExpired(closed)
	if h := s.Holder("kept"); h.Session != kept || h.Token != token {
		t.Errorf("the lease is held by %+v", h)
	}
	if again := s.MustAcquire(kept, "released"); again <= released {
		t.Errorf("R19: token %d came after %d", again, released)
	}
}
