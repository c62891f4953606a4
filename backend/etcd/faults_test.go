package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// openBehindProxy opens a new namespace of sharedServer, and connects through a proxy.
func openBehindProxy(tb testing.TB) (*store, *proxy.Proxy) {
	tb.Helper()
	p := drivertest.NewProxy(tb, sharedServer.For(tb).Addr)
	return openStore(tb, Options{Namespace: newNamespace()}, p.Addr), p
}

// keysBelow returns the keys of the namespace that begin with prefix, without the namespace.
func (s *store) keysBelow(prefix string) (found []string) {
	s.TB.Helper()
	resp, err := s.client.Get(s.Ctx, s.keys.prefix+prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		s.TB.Fatal(err)
	}
	for _, kv := range resp.Kvs {
		found = append(found, strings.TrimPrefix(string(kv.Key), s.keys.prefix))
	}
	return found
}

// deleteKeys deletes all keys of the namespace that begin with prefix, like an operator.
func (s *store) deleteKeys(prefix string) {
	s.TB.Helper()
	if _, err := s.client.Delete(s.Ctx, s.keys.prefix+prefix, clientv3.WithPrefix()); err != nil {
		s.TB.Fatal(err)
	}
}

// If the connection breaks during an acquisition, as in a restart of the server, the session acquires the name over the next connection.
func TestAcquireAfterLostConnection(t *testing.T) {
	t.Parallel()
	s, p := openBehindProxy(t)
	session := s.OpenSession(time.Minute)
	for i := range 5 {
		name := fmt.Sprint("name-", i)
		p.CutAnswers(40 * i)
		pass := time.AfterFunc(50*time.Millisecond, p.Pass)
		token := s.MustAcquire(session, name)
		pass.Stop()
		p.Pass()
		if h := s.Holder(name); h.Session != session || h.Token != token {
			t.Errorf("acquired with token %d, but the holder is %+v", token, h)
		}
	}
}

// An operator deletes keys.
func TestDeletedKeys(t *testing.T) {
	t.Parallel()
	s := testStore(t)
	session, other := s.OpenSession(time.Minute), s.OpenSession(time.Minute)
	a, b := s.MustAcquire(session, "a"), s.MustAcquire(session, "b")

	// A deleted lease: the next renewal tells its owner (R24), whose release does not affect the next owner.
	s.deleteKeys("leases/a/")
	theirs := s.MustAcquire(other, "a")
	s.MustRelease(session, "a", a)
	if h := s.Holder("a"); h.Session != other || h.Token != theirs || theirs <= a {
		t.Errorf("after a release by the previous owner, the holder is %+v", h)
	}
	if leases := s.MustRenew(session).Leases; !slices.Equal(leases, []backend.Lease{{Name: "b", Token: b}}) {
		t.Errorf("the session holds %v", leases)
	}
	// A deleted session.
	s.deleteKeys("sessions/" + session)
	if h := s.Holder("b"); h.Held {
		t.Errorf("the holder is %+v", h)
	}
	if _, err := s.Acquire(s.Ctx, session, []string{"c"}, backend.Each); !errors.Is(err, backend.ErrExpired) {
		t.Errorf("got %v", err)
	}
	// The whole namespace: the next session creates it again, and gets no lease for a while.
	s.deleteKeys("")
	if _, err := s.Renew(s.Ctx, other, 0, true); !errors.Is(err, backend.ErrExpired) {
		t.Errorf("got %v", err)
	}
	const lease = 30 * time.Second
	session = s.OpenSession(lease)
	if o := s.TryAcquire(session, "a"); o.Won || o.Withheld <= 0 || o.Withheld > lease {
		t.Errorf("a session of a new namespace got %+v", o)
	}
	if err := s.MigrateNew(s.Ctx); err != nil {
		t.Fatal(err)
	}
	if token := s.MustAcquire(session, "a"); token <= theirs {
		t.Errorf("R19: token %d came after %d", token, theirs)
	}
}

// Sessions of a namespace that no operator has declared new get leases after one lease duration, in all modes.
func TestUndeclaredNamespace(t *testing.T) {
	t.Parallel()
	s := openUndeclared(t, Options{Namespace: newNamespace()}, sharedServer.For(t).Addr)
	begin := time.Now() // the time without leases begins during Open
	session := s.OpenSession(2 * time.Second)
	for _, mode := range []backend.Mode{backend.Each, backend.EachOrQueue, backend.AllOrNone} {
		s.MustRenew(session)
		outcomes, err := s.Acquire(s.Ctx, session, []string{"a", "b"}, mode)
		if err != nil || time.Since(begin) < time.Second && (outcomes[0].Withheld <= 0 || outcomes[1].Withheld <= 0) {
			t.Fatalf("got %+v, %v", outcomes, err)
		}
	}
	drivertest.Eventually(t, "the session gets the lease", func() bool {
		s.MustRenew(session)
		return s.TryAcquire(session, "a").Won
	})
	if waited := time.Since(begin); waited < 2*time.Second {
		t.Errorf("the session got a lease after %v", waited)
	}
	later := openUndeclared(t, Options{Namespace: strings.TrimSuffix(s.keys.prefix, "/")}, s.endpoints...)
	later.MustAcquire(later.OpenSession(time.Minute), "b")
}

// Sessions leave no keys behind, whether they are closed or expire.
func TestNoKeysAreLeft(t *testing.T) {
	t.Parallel()
	s := testStore(t)
	for _, n := range []int{3, maxReads + 1} {
		session, waiting := s.OpenSession(time.Minute), s.OpenSession(time.Minute)
		s.MustAcquireMany(session, n)
		if _, err := s.Acquire(s.Ctx, waiting, drivertest.Names(n), backend.EachOrQueue); err != nil {
			t.Fatal(err)
		}
		for _, id := range []string{waiting, session} {
			s.MustClose(id)
		}
		drivertest.Eventually(t, "all keys are deleted", func() bool { return len(s.keysBelow("leases/"))+len(s.keysBelow("sessions/")) == 0 })
	}
	drivertest.Eventually(t, "a short session acquires the names", func() bool {
		names := drivertest.Names(3 * sweepBatch)
		grant, err := s.Open(s.Ctx, time.Second, "")
		if err != nil {
			return false // on a slow machine, the session can expire during either call
		}
		outcomes, err := s.Acquire(s.Ctx, grant.Session, names, backend.AllOrNone)
		if err != nil && !errors.Is(err, backend.ErrExpired) {
			t.Fatal(err)
		}
		return len(drivertest.Won(outcomes)) == len(names)
	})
	drivertest.Eventually(t, "the session expires", func() bool { return len(s.keysBelow("sessions/")) == 0 })
	kept := s.OpenSession(time.Minute)
	s.MustAcquire(kept, "kept")
	drivertest.Eventually(t, "new sessions delete the entries of the expired one", func() bool {
		s.OpenSession(time.Minute)
		return len(s.keysBelow("leases/")) == 1
	})
	if h := s.Holder("kept"); h.Session != kept {
		t.Errorf("the holder is %+v", h)
	}
}

// This test saturates its server. On a shared one, the short sessions of other tests would expire.
func TestStressBatches(t *testing.T) {
	t.Parallel()
	server, err := startServer(noSync)
	servers.Check(t, err)
	defer server.Stop()
	drivertest.StressBatches(t, openStore(t, Options{}, server.Addr).Store, openStore(t, Options{}, server.Addr).Store)
}

// A renewal takes as many requests for 10,000 leases as for one.
func TestRenewalOfManyLeases(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	s := openStore(t, Options{Namespace: newNamespace(), DialOptions: []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, reply any, c *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
			requests.Add(1)
			return invoke(ctx, method, req, reply, c, o...)
		}),
		grpc.WithChainStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, c *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
			requests.Add(1)
			return open(ctx, desc, c, method, o...)
		}),
	}}, sharedServer.For(t).Addr)
	session := s.OpenSession(time.Minute)
	s.MustAcquireMany(session, 10_000)
	known := s.MustRenew(session)
	s.life.Wait() // for the sweep that Open has started
	requests.Store(0)
	r, err := s.Renew(s.Ctx, session, known.Revision, false)
	if n := requests.Load(); err != nil || r.Complete || len(known.Leases) != 10_000 || n != 2 {
		t.Errorf("a renewal of %d leases took %d requests, want 2: %v", len(known.Leases), n, err)
	}
}

// The request that leaves a queue arrives after its call has failed, and after the next call has won the name. It has no effect then.
func TestDelayedLeave(t *testing.T) {
	t.Parallel()
	var delay atomic.Bool
	var deliver func() error
	intercept := func(ctx context.Context, method string, request, answer any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		if text := method + fmt.Sprint(request); strings.Contains(strings.ToLower(text), "delete") && delay.CompareAndSwap(true, false) {
			deliver = func() error { return invoke(t.Context(), method, request, answer, conn, options...) }
			return errors.New("the request is delayed")
		}
		return invoke(ctx, method, request, answer, conn, options...)
	}
	s := openStore(t, Options{Namespace: newNamespace(), DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(intercept)}}, sharedServer.For(t).Addr)
	owner, next := s.OpenSession(maxLease), s.OpenSession(maxLease)
	token := s.MustAcquire(owner, "name")
	if _, err := s.Acquire(s.Ctx, next, []string{"name"}, backend.EachOrQueue); err != nil {
		t.Fatal(err)
	}
	delay.Store(true)
	if _, err := s.Acquire(s.Ctx, next, []string{"name"}, backend.Each); err == nil {
		t.Fatal("the call that leaves the queue has not failed")
	}
	s.MustRelease(owner, "name", token)
	token = s.MustAcquire(next, "name")
	if err := deliver(); err != nil {
		t.Fatal(err)
	}
	if holders, err := s.Inspect(s.Ctx, []string{"name"}); err != nil || holders[0].Token != token {
		t.Errorf("the holder is %+v, %v, want the lease with the token %d", holders, err, token)
	}
}
