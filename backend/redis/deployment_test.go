package redis

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestMaxLease(t *testing.T) {
	testtier.Core(t)
	url := namespaceURL(shared.For(t), newNamespace())
	unlimited, s := openStore(t, url), openStore(t, url+"&max_lease=1h")
	if _, err := s.Open(s.Ctx, 2*time.Hour, ""); !errors.Is(err, backend.ErrURL) {
		t.Errorf("a longer lease: %v", err)
	}
	first := unlimited.OpenSession(time.Minute)
	unlimited.WantFinding("max_lease", backend.OK)
	s.OpenSession(waitLimit)
	for _, when := range []string{"at the first use", "at a new server"} {
		if o := unlimited.TryAcquire(first, "name"); o.Withheld < 59*time.Minute || o.Withheld > time.Hour {
			t.Errorf("%s: %+v", when, o)
		}
		s.admin("HSET", s.key("meta"), "withholding", "master_replid:other")
	}
	unlimited.WantFinding("max_lease", backend.Warning)
	s.WantFinding("max_lease", backend.OK)
}

func TestReadOnlyUser(t *testing.T) {
	server, s := shared.For(t), testStore(t)
	live, expired := s.OpenSession(waitLimit), s.OpenSession(waitLimit)
	s.MustAcquire(live, "held")
	s.MustAcquire(expired, "free")
	s.admin("ZADD", s.key("sessions"), 1, expired) // a user that may write would record the expiry
	for _, rules := range []string{
		"~* &* +@all -@write",
		"%R~* &* +@all",
		"~* &* +@read +eval_ro +time +info +subscribe",
		"~* &* +evalsha +eval +time +info +zscore +hget +hmget +hscan +subscribe +unsubscribe +ping",
	} {
		t.Run(rules, func(t *testing.T) {
			reader := openStore(t, addUser(t, rawClient(t, server), server.Addr, newNamespace(), s.namespace, strings.Fields(rules)))
			if all, err := reader.Inspect(s.Ctx, nil); len(all) != 1 || all[0].Session != live {
				t.Errorf("Inspect returned %+v, %v", all, err)
			}
			reader.mustRead("held")
			if _, err := reader.ListNotes(s.Ctx, backend.NoteQuery{Limit: 1, Cursor: "timed:0"}); err != nil {
				t.Error(err)
			}
			reader.StartWatch("free").Await("free")
			if _, err := reader.Open(s.Ctx, waitLimit, ""); !errors.Is(err, backend.ErrPermission) {
				t.Errorf("opening a session: %v", err)
			}
		})
	}
}

func TestCredentialsRefusedForAWhile(t *testing.T) {
	server, operator := shared.For(t), testStore(t)
	user := operator.namespace
	s := openStore(t, addUser(t, rawClient(t, server), server.Addr, user, user, documentedRules(t, user)))
	session := s.OpenSession(waitLimit)
	operator.admin("ACL", "SETUSER", user, "off")
	operator.admin("CLIENT", "KILL", "USER", user)
	for range 2 * renewalConns {
		if _, err := s.Renew(s.Ctx, session, 0, true); !errors.Is(err, backend.ErrPermission) {
			t.Fatalf("got %v", err)
		}
	}
	operator.admin("ACL", "SETUSER", user, "on")
	s.MustRenew(session)
	s.MustAcquire(session, "name")
}

func TestObservedHandover(t *testing.T) {
	s := testStore(t)
	owner := s.OpenSession(waitLimit)
	token := s.MustAcquire(owner, "name")
	s.MustQueue(s.OpenSession(waitLimit), "name")
	w := s.StartWatch("name")
	w.Set.Observe("name")
	w.Await("name") // when it has subscribed
	s.MustRelease(owner, "name", token)
	w.Await("name")
}
