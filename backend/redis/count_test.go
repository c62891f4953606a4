package redis

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// hourly returns a count for a key that has a burst of 5, and regains one call an hour.
func hourly(key string, calls int64) backend.Count {
	return backend.Count{Key: key, Calls: calls, Size: 1, Step: time.Hour, Burst: 5}
}

func (s *store) expectCount(c backend.Count, counted, used int64) {
	s.TB.Helper()
	if got, err := s.Count(s.Ctx, []backend.Count{c}); err != nil || got[0].Counted != counted || got[0].Used != used {
		s.TB.Fatalf("Count(%+v) returned %+v and the error %v, want %d counted and %d used", c, got, err, counted, used)
	}
}

// expectExpiry checks that the server removes a key in a little less than want.
func (s *store) expectExpiry(key string, want time.Duration) {
	s.TB.Helper()
	got := time.Duration(s.admin("PTTL", s.countPrefix()+key).(int64)) * time.Millisecond
	if got < want-waitLimit || got > want+time.Second {
		s.TB.Errorf("the key %s expires in %v, want %v", key, got, want)
	}
}

func TestCountsInStatesOfTheServer(t *testing.T) {
	server := startServer(t, "--replica-read-only", "no")
	s, admin := openStore(t, server.URL), rawClient(t, server)

	t.Log("The server withholds leases.")
	if o := s.TryAcquire(s.OpenSession(waitLimit), "name"); o.Withheld == 0 {
		t.Fatalf("the new server has answered %+v", o)
	}
	s.expectCount(hourly("key", 5), 5, 5)

	before := writeCount(t, admin)
	s.expectCount(hourly("key", 1), 0, 5)
	s.expectCount(hourly("key", 0), 0, 5)
	s.expectCount(hourly("new", 0), 0, 0)
	s.expectCount(hourly("new", -1), 0, 0)
	if after := writeCount(t, admin); after != before {
		t.Errorf("refusals and reads have raised the number of writes from %s to %s", before, after)
	}

	t.Log("The server is full.")
	s.admin("SET", s.countPrefix()+"unreadable", "x")
	s.admin("CONFIG", "SET", "maxmemory", 1)
	_, err := s.Count(s.Ctx, []backend.Count{hourly("new", 1)})
	expectError(t, err, "OOM", "raise maxmemory")
	s.expectCount(hourly("key", 1), 0, 5)
	s.expectCount(hourly("unreadable", 1), 0, 5)
	s.expectCount(hourly("key", -backend.MaxCount), -5, 0)
	s.admin("CONFIG", "SET", "maxmemory", 0)

	t.Log("The server is a replica that accepts writes.")
	s.admin("REPLICAOF", "127.0.0.1", strings.TrimPrefix(server.Addr, "127.0.0.1:"))
	if _, err := s.Count(s.Ctx, []backend.Count{hourly("new", 1)}); !errors.Is(err, ErrReplica) {
		t.Errorf("a replica has answered with the error %v", err)
	}
}

func TestTallyExpiresWithItsCalls(t *testing.T) {
	s := testStore(t)
	if _, err := s.Count(s.Ctx, []backend.Count{hourly("a", 3), hourly("b", 3), hourly("c", 1)}); err != nil {
		t.Fatal(err)
	}
	s.expectExpiry("b", 3*time.Hour)
	s.expectExpiry("c", time.Hour)
	s.expectCount(hourly("a", -1), -1, 2)
	s.expectExpiry("a", 3*time.Hour)
	s.expectCount(hourly("a", -2), -2, 0)
	if n := s.admin("EXISTS", s.countPrefix()+"a"); n != int64(0) {
		t.Error("a key without calls stays")
	}
}

func TestTallyFromTheFutureRegainsCalls(t *testing.T) {
	s := testStore(t)
	tomorrow := time.Now().Add(24 * time.Hour).UnixMicro()
	s.admin("SET", s.countPrefix()+"key", appendFloats(nil, 5, 0, int64(5*time.Hour), tomorrow), "EX", 29*3600)
	s.expectCount(hourly("key", 0), 0, 5)
	s.expectExpiry("key", 5*time.Hour)
	fast := hourly("key", 1)
	fast.Step = 1
	s.expectCount(fast, 1, 1)
}

func TestUnreadableTallyIsAUsedBurst(t *testing.T) {
	s := testStore(t)
	now := time.Now().UnixMicro()
	for name, value := range map[string]string{
		"short":    "7",
		"text":     strings.Repeat("x", tallySize),
		"NaN":      strings.Repeat("\xff", tallySize),
		"negative": string(appendFloats(nil, -3, 0, int64(time.Hour), now)),
	} {
		s.admin("SET", s.countPrefix()+name, value)
		if page, err := s.ListTallies(s.Ctx, ""); err != nil || page.Tallies[name] != (backend.Tally{}) {
			t.Errorf("%s: got the list %+v and the error %v", name, page, err)
		}
		got, err := s.Count(s.Ctx, []backend.Count{hourly(name, 1), hourly(name+" 2", 1)})
		if err != nil || got[0].Counted != 0 || got[0].Used != 5 || got[1].Counted != 1 {
			t.Fatalf("%s: got %+v and the error %v", name, got, err)
		}
		s.expectExpiry(name, 5*time.Hour)
	}
	// A refund does not know the burst.
	s.admin("SET", s.countPrefix()+"refund", "7")
	refund := hourly("refund", -1)
	refund.Burst = backend.MaxCount
	s.expectCount(refund, 0, 0)
	s.expectCount(hourly("refund", 1), 1, 1)
}

func TestPermissionsForCounts(t *testing.T) {
	server, ns := shared.For(t), newNamespace()
	admin := rawClient(t, server)
	allowGrants(t, admin, ns)
	open := func(user string, rules ...string) *store {
		return openStore(t, addUser(t, admin, server.Addr, ns+user, ns, rules))
	}

	// The rules in the manual of v0.18.
	old := open("old", slices.Concat([]string{"resetkeys", "~{" + ns + "}:*", "resetchannels", "&{" + ns + "}:*"}, strings.Fields(
		`+evalsha +eval +time +info +zadd +zrem +zscore +zrangebyscore +zpopmin +zrandmember +hset +hsetnx +hget
		+hmget +hdel +hgetall +hscan +hlen +exists +unlink +publish +subscribe +unsubscribe +ping`))...)
	ctx, warnings := drivertest.WarnContext(t)
	for range 2 {
		if _, err := old.Count(ctx, []backend.Count{hourly("key", 1)}); !errors.Is(err, backend.ErrNoCounts) {
			t.Errorf("Count with the rules of v0.18 returned %v", err)
		}
	}
	if len(warnings) != 1 || !strings.Contains((<-warnings).Text, "+mget +set") {
		t.Error("want one warning that names the commands")
	}
	if _, err := old.ListTallies(ctx, ""); !errors.Is(err, ErrPermission) || errors.Is(err, backend.ErrNoCounts) { // other users may count
		t.Errorf("ListTallies with the rules of v0.18 returned %v", err)
	}
	old.WantFinding("limits", backend.Warning)
	old.MustAcquire(old.OpenSession(waitLimit), "name")

	reader := open("reader", append(documentedRules(t, ns), "-set", "+scan")...)
	if _, err := reader.Count(ctx, []backend.Count{hourly("key", 1)}); !errors.Is(err, backend.ErrNoCounts) {
		t.Errorf("Count without SET returned %v", err)
	}

	current := open("current", documentedRules(t, ns)...)
	current.expectCount(hourly("key", 2), 2, 2)
	reader.expectCount(hourly("key", 0), 0, 2)
	if _, err := current.ListTallies(ctx, ""); !errors.Is(err, ErrPermission) || !strings.Contains(err.Error(), "+scan") {
		t.Errorf("ListTallies without SCAN returned %v", err)
	}
	if _, err := reader.ListTallies(ctx, ""); err != nil {
		t.Error(err)
	}

	// The calls are counted before WAIT is refused.
	current.replicas = 1
	if _, err := current.Count(ctx, []backend.Count{hourly("key", 1)}); !errors.Is(err, ErrPermission) {
		t.Errorf("Count without WAIT returned %v", err)
	}
	current.expectCount(backend.Count{Key: "brief", Calls: 1, Size: 1, Step: time.Second, Burst: 1}, 1, 1) // it does not wait
}

func TestRefundIsNotRepeated(t *testing.T) {
	s, p := openBehindProxy(t, shared.For(t), newNamespace())
	s.expectCount(hourly("key", 3), 3, 3)
	p.CutNextAnswer("evalsha")
	if _, err := s.Count(s.Ctx, []backend.Count{hourly("key", -1), hourly("other", 1)}); err == nil {
		t.Error("a refund without an answer has succeeded")
	}
	s.expectCount(hourly("key", 0), 0, 2)
	p.CutNextAnswer("evalsha")
	s.expectCount(hourly("key", 1), 1, 4)
}

// staleConn looks open, but its next script fails once the server's machine has restarted.
type staleConn struct {
	net.Conn
	boot  int64
	boots *atomic.Int64
}

func (c staleConn) Write(p []byte) (int, error) {
	if c.boots.Load() != c.boot && bytes.Contains(p, []byte("evalsha")) {
		return 0, io.EOF
	}
	return c.Conn.Write(p)
}

func TestCountPassesStaleConnections(t *testing.T) {
	var boots atomic.Int64
	client := goredis.NewClient(&goredis.Options{Addr: shared.For(t).Addr, Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, network, addr)
		return staleConn{conn, boots.Load(), &boots}, err
	}})
	defer client.Close()
	opened, err := New(t.Context(), client, Options{Namespace: newNamespace()})
	if err != nil {
		t.Fatal(err)
	}
	s := wrapStore(t, opened)
	var conns []*goredis.Conn
	for i := range 4 {
		conns = append(conns, s.router.current.Load().calls.Conn())
		if err := conns[i].Ping(s.Ctx).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range conns {
		c.Close() // returns it to the pool
	}
	boots.Add(1)
	s.expectCount(hourly("key", 1), 1, 1)
}
