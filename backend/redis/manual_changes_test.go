package redis

import (
	"errors"
	"slices"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// The owner's next renewal shows what an operator has changed in the keys.
func TestManualChanges(t *testing.T) {
	testtier.Core(t)
	for what, c := range map[string]struct {
		// change edits the keys of a session that holds "a" and "b".
		change func(s *store, do func(args ...any), session string)
		left   []string // what the session holds afterwards; nil if it has ended
	}{
		"a lease is taken away": {func(s *store, do func(args ...any), _ string) {
			do("HDEL", s.key("leases"), "a")
		}, []string{"b"}},
		"all records are deleted": {func(s *store, do func(args ...any), _ string) {
			do("DEL", s.key("leases"))
		}, []string{}},
		"a session is ended": {func(s *store, do func(args ...any), session string) {
			do("ZADD", s.key("sessions"), "XX", "0", session)
		}, nil},
		"a session is deleted": {func(s *store, do func(args ...any), session string) {
			do("ZREM", s.key("sessions"), session)
		}, nil},
		"all sessions are deleted": {func(s *store, do func(args ...any), _ string) {
			do("DEL", s.key("sessions"))
		}, nil},
		"the hash of a session is deleted": {func(s *store, do func(args ...any), session string) {
			do("DEL", s.key("session:"+session))
		}, nil},
		"a revision is deleted": {func(s *store, do func(args ...any), session string) {
			do("HDEL", s.key("session:"+session), "#revision")
		}, []string{"a", "b"}},
	} {
		t.Run(what, func(t *testing.T) {
			s := testStore(t)
			admin := rawClient(t, shared.For(t))
			session, next := s.OpenSession(waitLimit), s.OpenSession(waitLimit)
			leases := s.MustAcquireAll(session, "a", "b")
			before := s.MustRenew(session)
			c.change(s, func(args ...any) {
				if err := admin.Do(s.Ctx, args...).Err(); err != nil {
					t.Fatal(err)
				}
			}, session)
			all, err := s.Inspect(s.Ctx, nil)
			if err != nil {
				t.Fatal(err)
			}
			for _, h := range all {
				if s.Holder(h.Name).Token != h.Token {
					t.Errorf("Inspect lists %q, but its token differs", h.Name)
				}
			}
			if c.left == nil {
				s.WantExpired(session)
			} else {
				r := s.MustRenew(session)
				var got []string
				for _, l := range r.Leases {
					got = append(got, l.Name)
				}
				slices.Sort(got)
				if !slices.Equal(got, c.left) {
					t.Errorf("the session holds %q, want %q", got, c.left)
				}
				if len(got) != 2 && r.Revision == before.Revision {
					t.Errorf("the new list has the old revision %d", r.Revision)
				}
			}
			if what == "all records are deleted" { // the server withholds grants as if it was new
				allowGrants(t, admin, s.namespace)
			}
			// Another session can acquire the name, unless it has ended too.
			if !slices.Contains(c.left, "a") && what != "all sessions are deleted" {
				if token := s.MustAcquire(next, "a"); token <= leases[0].Token {
					t.Errorf("R19: token %d came after %d", token, leases[0].Token)
				}
			}
		})
	}
}

// If the entry of a lease in the hash of its session is deleted, acquiring the name again restores it.
func TestDeletedEntry(t *testing.T) {
	s := testStore(t)
	session := s.OpenSession(waitLimit)
	token := s.MustAcquire(session, "name")
	known := s.MustRenew(session).Revision
	if err := rawClient(t, shared.For(t)).HDel(s.Ctx, s.key("session:"+session), "name").Err(); err != nil {
		t.Fatal(err)
	}
	if again := s.MustAcquire(session, "name"); again != token {
		t.Errorf("R30: the token changed from %d to %d", token, again)
	}
	r, err := s.Renew(s.Ctx, session, known, false)
	if err != nil || len(r.Leases) != 1 {
		t.Errorf("the renewal returned %+v, %v", r, err)
	}
}

// A script that finds an invalid record returns an error that quotes it, and changes nothing.
func TestDamagedRecords(t *testing.T) {
	s := testStore(t)
	admin := rawClient(t, shared.For(t))
	session := s.OpenSession(waitLimit)
	for _, c := range []struct{ field, value, want string }{
		{"name", "free", `invalid record "free"`},
		{"name", "1 none", ""}, // the owner has ended
		{"#last", "9007199254740991", "above the maximum of 2^53-1"},
	} {
		if err := admin.HSet(s.Ctx, s.key("leases"), c.field, c.value).Err(); err != nil {
			t.Fatal(err)
		}
		if c.want == "" {
			continue
		}
		_, err := s.Acquire(s.Ctx, session, []string{"other", "name"}, backend.Each)
		expectError(t, err, "simba: redis: ", c.want)
		if h := s.Holder("other"); h.Held {
			t.Errorf("after the error, the other name is held by %+v", h)
		}
	}
	if _, err := s.Open(s.Ctx, 0, ""); err == nil || !strings.Contains(err.Error(), "1µs") {
		t.Errorf("a lease duration of 0: %v", err)
	}
	if err := admin.Set(s.Ctx, s.key("leases"), "text", 0).Err(); err != nil {
		t.Fatal(err)
	}
	_, err := s.Acquire(s.Ctx, session, []string{"name"}, backend.Each)
	expectError(t, err, "WRONGTYPE")
}

// Tokens have 16 digits. Lua's conversion to text would round them.
func TestTokensAreExact(t *testing.T) {
	testtier.Core(t)
	s := testStore(t)
	session := s.OpenSession(waitLimit)
	const last = uint64(7123456789012345)
	if err := rawClient(t, shared.For(t)).HSet(s.Ctx, s.key("leases"), "#last", last).Err(); err != nil {
		t.Fatal(err)
	}
	for want := last + 1; want < last+5; want++ {
		if token := s.MustAcquire(session, "name"); token != want {
			t.Fatalf("token %d, want %d", token, want)
		}
		if r := s.MustRenew(session); !slices.Equal(r.Leases, []backend.Lease{{Name: "name", Token: want}}) {
			t.Errorf("the session holds %v", r.Leases)
		}
		if all, err := s.Inspect(s.Ctx, nil); err != nil || len(all) != 1 || all[0].Token != want {
			t.Errorf("Inspect returned %+v, %v", all, err)
		}
		s.MustRelease(session, "name", want)
	}
}

// Every script ends a session that it finds expired, so that the session stays expired if the clock is set back.
func TestExpiryIsRecorded(t *testing.T) {
	for what, call := range map[string]func(s *store, session string){
		"renew":   func(s *store, session string) { s.Renew(s.Ctx, session, 0, true) },
		"acquire": func(s *store, session string) { s.Acquire(s.Ctx, session, []string{"free"}, backend.Each) },
		"note": func(s *store, session string) {
			s.PutNote(s.Ctx, session, backend.Lease{Name: "name", Token: 1}, backend.Note{})
		},
		"rival":   func(s *store, _ string) { s.Acquire(s.Ctx, s.OpenSession(waitLimit), []string{"name"}, backend.Each) },
		"inspect": func(s *store, _ string) { s.Holder("name") },
		"list":    func(s *store, _ string) { s.Inspect(s.Ctx, nil) },
	} {
		t.Run(what, func(t *testing.T) {
			s, c := testStore(t), rawClient(t, shared.For(t))
			session := s.mustOpenExpiring("name")
			drivertest.Eventually(t, "its deadline has passed", func() bool { // without a call of the store, which would end or renew it
				deadline, err := c.ZScore(s.Ctx, s.key("sessions"), session).Result()
				return err == nil && c.Time(s.Ctx).Val().UnixMicro() > int64(deadline)
			})
			call(s, session)
			if deadline, err := c.ZScore(s.Ctx, s.key("sessions"), session).Result(); deadline != 0 || err != nil && !errors.Is(err, goredis.Nil) {
				t.Errorf("the expired session was not ended: its deadline is %v, %v", deadline, err)
			}
		})
	}
}
