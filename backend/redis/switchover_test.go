package redis

import (
	"errors"
	"fmt"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/startup/neterr"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// startSentinel starts a Sentinel that begins no failover by itself.
func startSentinel(t *testing.T, master *servers.Server) *servers.Server {
	sentinel, err := servers.RedisSentinel(master)
	servers.Check(t, err)
	t.Cleanup(func() { sentinel.Stop() })
	c := rawClient(t, sentinel)
	if err := c.Do(t.Context(), "SENTINEL", "SET", "mymaster", "down-after-milliseconds", waitLimit.Milliseconds()).Err(); err != nil {
		t.Fatal(err)
	}
	return sentinel
}

// The old master accepts writes during the whole failover, and the Sentinel that the store asks
// first hears of it last.
func TestPlannedFailoverKeepsNotes(t *testing.T) {
	p, ns := startPair(t), newNamespace()
	bystander, leader := startSentinel(t, p.master), startSentinel(t, p.master)
	allowGrants(t, rawClient(t, p.master), ns)
	s := openStore(t, bystander.URL+"&addr="+leader.Addr+"&namespace="+ns)
	session := s.OpenSession(waitLimit)
	lease := s.MustAcquireAll(session, "name")[0]
	replica := rawClient(t, p.replica)
	drivertest.Eventually(t, "the replica has the lease", func() bool { return replica.HExists(s.Ctx, s.key("leases"), "name").Val() })
	admin, promoted := rawClient(t, leader), openStore(t, namespaceURL(p.master, ns))
	promoted.router.switchTo(p.replica.Addr)
	note, began := backend.Note{}, false
	drivertest.Eventually(t, "the new master confirms a note", func() bool {
		began = began || admin.Do(s.Ctx, "SENTINEL", "FAILOVER", "mymaster").Err() == nil
		note = backend.Note{Version: note.Version + 1, Text: fmt.Sprint(note.Version)}
		if _, held, err := s.PutNote(s.Ctx, session, lease, note); neterr.IsUnreachable(err) { // so a save waits
			return false
		} else if err != nil {
			t.Fatal(err)
		} else if !held {
			t.Fatal("the lease is lost")
		}
		entries, err := promoted.ReadNotes(s.Ctx, []string{"name"})
		if err == nil && entries[0].Note != note {
			t.Fatalf("%+v was confirmed, and the new master has %+v", note, entries[0].Note)
		}
		return err == nil
	})
}

func TestIsReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		views []sentinelView
		want  bool
	}{
		"no answer":                 {nil, false},
		"a failover has begun":      {[]sentinelView{{"own", 0, false}, {"own", 0, true}}, true},
		"a failover has ended":      {[]sentinelView{{"own", 0, false}, {"other", 1, false}}, true},
		"promoted in this failover": {[]sentinelView{{"other", 0, false}, {"other", 1, true}}, false},
		"one Sentinel is behind":    {[]sentinelView{{"other", 0, false}, {"own", 1, false}}, false},
		"two addresses of a master": {[]sentinelView{{"other", 0, false}, {"own", 0, false}}, false},
	} {
		if got := isReplaced("own", c.views); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// A server that becomes a replica keeps its data, and here also accepts writes.
func TestWritableReplica(t *testing.T) {
	testtier.Core(t)
	server := startServer(t, "--replica-read-only", "no")
	s := openGranting(t, server, newNamespace())
	session := s.OpenSession(waitLimit)
	token := s.MustAcquire(session, "mine")
	observer := openGranting(t, server, s.namespace)
	s.admin("REPLICAOF", "127.0.0.1", "1")
	allowGrants(t, rawClient(t, server), s.namespace) // as after a synchronization
	calls := operations(s, session, token)
	for _, name := range []string{"Open", "Renew", "Acquire", "Inspect", "PutNote", "ReadNotes", "ListNotes", "SweepNotes", "Close"} {
		expectError(t, calls[name](s.Ctx), ErrReplica.Error())
	}
	if h := observer.Holder("mine"); h.Session != session {
		t.Errorf("a store without a session got the holder %+v", h)
	}
	expectError(t, s.MigrateNew(s.Ctx), ErrReplica.Error())
	expectError(t, tryOpen(t, server.URL), ErrReplica.Error())
}

// The application's client hides the Sentinels, and they name the promoted replica only later.
func TestOwnSentinelClientNoticesPromotion(t *testing.T) {
	p, ns := startPair(t), newNamespace()
	master := rawClient(t, p.master)
	allowGrants(t, master, ns)
	client := goredis.NewFailoverClient(&goredis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: []string{startSentinel(t, p.master).Addr}})
	defer client.Close()
	opened, err := New(t.Context(), client, Options{Namespace: ns})
	if err != nil {
		t.Fatal(err)
	}
	s := wrapStore(t, opened)
	session := s.OpenSession(waitLimit)
	lease := s.MustAcquireAll(session, "name")[0]
	if err := p.replica.Stop(); err != nil { // to the master, that looks like a promotion
		t.Fatal(err)
	}
	drivertest.Eventually(t, "the replica has left", func() bool { return infoField(master.Info(s.Ctx, "replication").Val(), "connected_slaves") == "0" })
	if _, _, err := s.PutNote(s.Ctx, session, lease, backend.Note{Version: 1}); !errors.Is(err, errReplaced) {
		t.Errorf("got %v, want %v", err, errReplaced)
	}
	s.router.current.Load().replicas.missingSince = time.Now().Add(-promotionTime)
	if _, held, err := s.PutNote(s.Ctx, session, lease, backend.Note{Version: 1}); err != nil || !held {
		t.Errorf("got %t, %v after Sentinel has kept the master", held, err)
	}
}
