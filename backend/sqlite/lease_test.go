package sqlite

import (
	"context"
	"errors"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// The next token is greater than the last one, even if the wall clock was set back, and not below the wall clock.
func TestTokens(t *testing.T) {
	c := &testClock{}
	wall := time.UnixMicro(1_000_000)
	env := c.environment()
	env.wall = func() time.Time { return wall }
	s := newStore(t, env)
	session := s.OpenSession(time.Hour)
	for _, step := range []struct {
		wall int64
		want uint64
	}{
		{1_000_000, 1_000_000},
		{1_000_000, 1_000_001},
		{0, 1_000_002},
		{-5, 1_000_003},
		{2_000_000, 2_000_000},
		{maxToken - 1, maxToken - 1},
		{0, maxToken},
	} {
		wall = time.UnixMicro(step.wall)
		got := s.MustAcquire(session, "name")
		if got != step.want {
			t.Errorf("at %d, the token is %d, want %d", step.wall, got, step.want)
		}
		s.MustRelease(session, "name", got)
	}
	// There is no greater token, so Acquire must fail and take no name.
	for _, at := range []int64{0, maxToken + 1, math.MaxInt64 / 1000} {
		wall = time.UnixMicro(at)
		_, err := s.Acquire(s.Ctx, session, []string{"name", "other"}, backend.Each)
		if err == nil || !strings.Contains(err.Error(), "wall clock") {
			t.Errorf("at %d: Acquire returned %v, want an error about the wall clock", at, err)
		}
	}
	for _, h := range []backend.Holder{s.Holder("name"), s.Holder("other")} {
		if h.Held {
			t.Errorf("a failed Acquire took a name: %+v", h)
		}
	}
}

// Before 1970, tokens count from 1.
func TestTokensBeforeTheEpoch(t *testing.T) {
	env := (&testClock{}).environment()
	env.wall = func() time.Time { return time.Unix(-1, 0) }
	s := newStore(t, env)
	if got := s.MustAcquire(s.OpenSession(time.Hour), "name"); got != 1 {
		t.Errorf("the token is %d, want 1", got)
	}
}

// Only the transaction that reserves tokens waits for the disk. A crash of the machine ends all sessions anyway.
func TestOnlyReservationsAreDurable(t *testing.T) {
	const full, normal = 2, 1
	c := &testClock{}
	env := c.environment()
	var s *testStore
	var levels []int64 // of the transactions that read the wall clock
	env.wall = func() time.Time {
		levels = append(levels, s.writer.conn.queryNumber(t, "PRAGMA synchronous"))
		return c.wall()
	}
	s = newStore(t, env)
	session := s.OpenSession(time.Hour)
	for _, step := range []struct {
		after time.Duration
		want  []int64
	}{
		{0, []int64{normal, full}}, // fails, reserves, and succeeds with the same time
		{time.Millisecond, []int64{normal}},
		{time.Second, []int64{normal, full}},
	} {
		c.advance(step.after)
		levels = nil
		s.MustRelease(session, "name", s.MustAcquire(session, "name"))
		if !slices.Equal(levels, step.want) {
			t.Errorf("after %v, the transactions had the levels %v for synchronous, want %v", step.after, levels, step.want)
		}
	}
	s.MustRenew(session)
	if got := s.renewer.conn.queryNumber(t, "PRAGMA synchronous"); got != normal {
		t.Errorf("synchronous is %d for a renewal, want %d", got, normal)
	}
}

// Tokens stay near the wall clock although each process skips the reserved ones. So they increase if the file is lost a second later.
func TestTokensAfterManyProcessesAndLoss(t *testing.T) {
	c := &testClock{}
	path := filepath.Join(t.TempDir(), "leases.db")
	var token uint64
	for range 20 {
		s := openStore(t, path, c.environment())
		session := s.OpenSession(time.Hour)
		token = s.MustAcquire(session, "name")
		s.MustRelease(session, "name", token)
		c.advance(time.Millisecond)
	}
	c.advance(time.Second)
	s := newStore(t, c.environment())
	if got := s.MustAcquire(s.OpenSession(time.Hour), "name"); got <= token {
		t.Errorf("R19: the token %d came after %d", got, token)
	}
}

// A crash of the machine undoes all transactions after the last one that waited for the disk. New tokens are greater than
// those that were lost, even if the wall clock is wrong after the crash.
func TestTokensSurviveACrashOfTheMachine(t *testing.T) {
	testtier.Race(t)
	c := &testClock{}
	env := c.environment()
	s := newStore(t, env)
	session := s.OpenSession(time.Hour)
	token := s.MustAcquire(session, "name") // reserves tokens
	durable := filepath.Join(t.TempDir(), "durable.db")
	s.rawConn().mustRun(t, "VACUUM INTO '"+durable+"'")
	for range 10 {
		s.MustRelease(session, "name", token)
		c.advance(time.Millisecond)
		token = s.MustAcquire(session, "name")
	}
	env.wall = func() time.Time { return time.Unix(0, 0) }
	s = openStore(t, durable, env)
	if got := s.MustAcquire(s.OpenSession(time.Hour), "other"); got <= token {
		t.Errorf("R19: the token %d came after %d", got, token)
	}
}

// Acquiring a lease of an expired session ends that session for good, which changes few rows however many leases it has.
func TestExpiryChangesFewRows(t *testing.T) {
	c := &testClock{}
	s := newStore(t, c.environment())
	session := s.OpenSession(time.Hour)
	s.MustAcquireMany(session, 3*backend.MaxBatch)
	other := s.OpenSession(2 * time.Hour)
	c.advance(time.Hour)
	s.MustAcquire(other, "other") // reserves tokens
	before := s.writer.conn.queryNumber(t, "SELECT total_changes()")
	s.MustAcquire(other, "orders:1")
	// The expired session, the lease as free and as taken, the revision and the last token.
	if n := s.writer.conn.queryNumber(t, "SELECT total_changes()") - before; n > 5 {
		t.Errorf("acquiring one lease changed %d rows, want at most 5", n)
	}
	if _, err := s.Renew(s.Ctx, session, 0, false); !errors.Is(err, backend.ErrExpired) {
		t.Errorf("Renew of the expired session returned %v, want ErrExpired", err)
	}
}

// The sessions of killed processes do not accumulate.
func TestExpiredSessionsAreDeleted(t *testing.T) {
	c := &testClock{}
	s := newStore(t, c.environment())
	alive := s.OpenSession(1000 * time.Hour)
	for range 1000 {
		s.OpenSession(time.Second)
		c.advance(time.Second)
	}
	if n := s.rawConn().queryNumber(t, "SELECT count(*) FROM sessions"); n > 200 {
		t.Errorf("the table has %d sessions, want at most 200", n)
	}
	s.MustRenew(alive)
}

// A call by an expired session deletes the session, so that it stays expired even if the clock goes back.
func TestExpiryIsStored(t *testing.T) {
	c := &testClock{}
	s := newStore(t, c.environment())
	for _, call := range []func(session string) error{
		func(session string) error { _, err := s.Renew(s.Ctx, session, 0, false); return err },
		func(session string) error {
			_, err := s.Acquire(s.Ctx, session, []string{"x"}, backend.Each)
			return err
		},
	} {
		session := s.OpenSession(time.Minute)
		c.advance(time.Minute)
		s.expectErr(call(session), backend.ErrExpired)
		c.advance(-time.Minute)
		s.expectErr(call(session), backend.ErrExpired)
	}
}

// Acquiring a lease of an expired session ends that session for good.
func TestTakingEndsTheSession(t *testing.T) {
	c := &testClock{}
	s := newStore(t, c.environment())
	session, other := s.OpenSession(time.Minute), s.OpenSession(time.Hour)
	token := s.MustAcquire(session, "a")
	s.MustAcquire(session, "b")
	c.advance(time.Minute)
	s.MustAcquire(other, "a")
	c.advance(-time.Minute) // the session must stay expired even if the clock goes back
	_, err := s.Renew(s.Ctx, session, 0, false)
	s.expectErr(err, backend.ErrExpired)
	if h := s.Holder("b"); h.Held {
		t.Errorf("the expired session still holds its other lease: %+v", h)
	}
	s.MustRelease(session, "a", token)
	if h := s.Holder("a"); h.Session != other {
		t.Errorf("a release by the expired session had an effect: %+v", h)
	}
}

func TestLeaseMustBePositive(t *testing.T) {
	s := newStore(t, systemEnvironment())
	for _, lease := range []time.Duration{0, -time.Second} {
		if _, err := s.Open(s.Ctx, lease, ""); err == nil || !strings.Contains(err.Error(), "above zero") {
			t.Errorf("Open(%v) returned %v, want an error", lease, err)
		}
	}
	session := s.OpenSession(math.MaxInt64) // the longest lease
	s.MustAcquire(session, "name")
	s.MustRenew(session)
}

// A lease that an operator deletes from the table is missing in the next complete list (R24).
func TestRowsRemovedByHand(t *testing.T) {
	s := newStore(t, systemEnvironment())
	session := s.OpenSession(time.Hour)
	s.MustAcquire(session, "a")
	s.MustAcquire(session, "b")
	s.rawConn().mustRun(t, "DELETE FROM leases WHERE name = 'a'")
	if r := s.MustRenew(session); len(r.Leases) != 1 || r.Leases[0].Name != "b" {
		t.Errorf("the session has the leases %v, want only b", r.Leases)
	}
	s.rawConn().mustRun(t, "DELETE FROM sessions")
	_, err := s.Renew(s.Ctx, session, 0, false)
	s.expectErr(err, backend.ErrExpired)
}

// After a panic in a call, its transaction is rolled back, and other calls can use the connection.
func TestPanicInACall(t *testing.T) {
	c := &testClock{}
	env := c.environment()
	failing := false
	env.wall = func() time.Time {
		if failing {
			panic("a bug")
		}
		return c.wall()
	}
	s := newStore(t, env)
	session := s.OpenSession(time.Hour)
	failing = true
	func() {
		defer func() {
			if recover() == nil {
				t.Error("Acquire did not panic")
			}
		}()
		s.Acquire(context.Background(), session, []string{"name"}, backend.Each)
	}()
	failing = false
	s.MustAcquire(session, "name")
	if n := s.rawConn().queryNumber(t, "SELECT count(*) FROM leases"); n != 1 {
		t.Errorf("the table has %d leases, want 1", n)
	}
}

// An acquisition succeeds although the reserved tokens are out of date each time when it gets the lock, because many processes
// wait for it.
func TestReservationIsOutOfDate(t *testing.T) {
	env := (&testClock{}).environment()
	wall := time.Unix(1_800_000_000, 0)
	env.wall = func() time.Time {
		wall = wall.Add(time.Minute)
		return wall
	}
	s := newStore(t, env)
	session := s.OpenSession(time.Hour)
	last := uint64(0)
	for range 3 {
		token := s.MustAcquire(session, "name")
		if token <= last {
			t.Errorf("R19: the token %d came after %d", token, last)
		}
		last = token
		s.MustRelease(session, "name", token)
	}
}

// Only macOS acts on the setting, but each system reports it.
func TestConnectionsSyncFully(t *testing.T) {
	s := newStore(t, systemEnvironment())
	s.MustRenew(s.OpenSession(time.Hour))
	for name, c := range map[string]*conn{"writer": s.writer.conn, "renewer": s.renewer.conn} {
		if got := c.queryNumber(t, "PRAGMA fullfsync"); got != 1 {
			t.Errorf("the %s has fullfsync = %d, want 1", name, got)
		}
	}
}
