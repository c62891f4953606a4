package redis

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// documentedRules returns the ACL rules that docs/backends/redis.md lists, for a namespace.
func documentedRules(tb testing.TB, namespace string) []string {
	tb.Helper()
	text, err := os.ReadFile("../../docs/backends/redis.md")
	if err != nil {
		tb.Fatal(err)
	}
	_, rule, found := strings.Cut(string(text), "redis-cli ACL SETUSER simba on '>PASSWORD' ")
	if !found {
		tb.Fatal("docs/backends/redis.md has no ACL rules")
	}
	rule, _, _ = strings.Cut(rule, "\n```")
	rule = strings.ReplaceAll(strings.ReplaceAll(rule, "\\\n", " "), "{orders}", "{"+namespace+"}")
	return strings.Fields(strings.ReplaceAll(rule, "'", ""))
}

// addUser creates a user with ACL rules and returns the URL to log in with.
func addUser(tb testing.TB, c *goredis.Client, addr, user, namespace string, rules []string) string {
	tb.Helper()
	if err := c.ACLSetUser(tb.Context(), user, append([]string{"reset", "on", ">" + secret}, rules...)...).Err(); err != nil {
		tb.Fatal(err)
	}
	return "redis://" + user + ":" + secret + "@" + addr + "?namespace=" + namespace
}

// The documented permissions suffice for all operations.
func TestDocumentedPermissions(t *testing.T) {
	server := startServer(t)
	c := rawClient(t, server)
	ns := newNamespace()
	inDatabase := goredis.NewClient(&goredis.Options{Addr: server.Addr, DB: 1})
	defer inDatabase.Close()
	allowGrants(t, inDatabase, ns)
	url := addUser(t, c, server.Addr, "user", ns, append(documentedRules(t, ns), "+select", "+client|setname"))
	s := openStore(t, url+"&db=1&client_name=us")
	s.pingInterval = 20 * time.Millisecond // so that the watch sends pings
	w := s.StartWatch(append(drivertest.Names(300), "free")...)
	w.Await("free")
	for range 2 {
		session := s.OpenSession(waitLimit)
		token := s.MustAcquire(session, "mine")
		for name, call := range operations(s, session, token) {
			if err := call(s.Ctx); err != nil && !errors.Is(err, backend.ErrExpired) { // Close may run before the others
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	w.Set.Update([]string{"free"}, append(drivertest.Names(300), "free")) // so that the watch unsubscribes from most channels
	w.Await("free")
	drivertest.Eventually(t, "the watch has one subscription", func() bool {
		channels, err := c.PubSubChannels(s.Ctx, s.leaseChannel("*")).Result()
		return err == nil && len(channels) == 1
	})
	s.mustOpenExpiring("expires")
	drivertest.Eventually(t, "the session has expired and is cleaned up", func() bool {
		s.OpenSession(20 * time.Millisecond)
		return !s.Holder("expires").Held && !inDatabase.HExists(s.Ctx, s.key("leases"), "expires").Val()
	})
	select {
	case <-w.Ended:
		t.Errorf("Watch returned %v", w.Wait())
	default:
	}
}

// If a permission is missing, Open returns an error that names it. A script cannot try subscriptions, so Watch returns the error
// for those.
func TestMissingPermissions(t *testing.T) {
	server := startServer(t)
	c := rawClient(t, server)
	ns := newNamespace()
	allowGrants(t, c, ns)
	all := documentedRules(t, ns)
	if len(all) < 20 {
		t.Fatalf("the rules are %q", all)
	}
	for i, permission := range all {
		switch permission {
		case "resetkeys", "resetchannels": // they remove permissions
			continue
		case "+hlen": // optional; see TestRenewalWithoutHLEN
			continue
		case "+mget", "+set": // optional; see TestPermissionsForCounts
			continue
		case "+ping", "+unsubscribe": // only used later
			continue
		}
		url := addUser(t, c, server.Addr, fmt.Sprint("user-", i), ns, slices.Delete(slices.Clone(all), i, i+1))
		t.Run(permission, func(t *testing.T) {
			s, err := Open(t.Context(), url)
			if err == nil {
				w := wrapStore(t, s)
				err = w.StartWatch("free").Wait()
			}
			if !errors.Is(err, ErrPermission) {
				t.Fatalf("got %v", err)
			}
			// Every script begins with TIME, so no script can report which permission is missing.
			if command, is := strings.CutPrefix(permission, "+"); is && command != "time" {
				expectError(t, errors.New(strings.ToLower(err.Error())), command)
			}
			if strings.Contains(err.Error(), secret) {
				t.Errorf("the error contains the password: %v", err)
			}
		})
	}
}

// A release succeeds even if the user may not publish it.
func TestReleaseWithoutPublish(t *testing.T) {
	server := startServer(t)
	c := rawClient(t, server)
	ns := newNamespace()
	allowGrants(t, c, ns)
	s := openStore(t, addUser(t, c, server.Addr, "user", ns, documentedRules(t, ns)))
	session := s.OpenSession(waitLimit)
	token := s.MustAcquire(session, "name")
	if err := c.ACLSetUser(s.Ctx, "user", "-publish").Err(); err != nil {
		t.Fatal(err)
	}
	if err := s.Release(s.Ctx, session, []backend.Lease{{Name: "name", Token: token}}); err != nil {
		t.Error(err)
	}
	if h := s.Holder("name"); h.Held {
		t.Errorf("after the release, the holder is %+v", h)
	}
	s.MustAcquire(session, "name")
	if err := s.CloseSession(s.Ctx, session); err != nil {
		t.Error(err)
	}
}
