package etcd

import (
	"context"
	"errors"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// A leader that continues after a pause revokes the etcd leases of its time. That does not end a session that its successor has renewed.
func TestFormerLeaderCannotEndSession(t *testing.T) {
	t.Parallel()
	server, err := startServer()
	servers.Check(t, err)
	defer server.Stop()
	s := openStore(t, Options{}, server.Addr)
	session := s.OpenSession(maxLease)
	token := s.MustAcquire(session, "a")
	key := func() []*mvccpb.KeyValue { return must(s.client.Get(s.Ctx, s.keys.session(session))).Kvs }
	first := key()[0]
	if s.MustRenew(session); key()[0].ModRevision != first.ModRevision {
		t.Error("a renewal without an election has written the session's key")
	}

	server.Kill()
	if err := server.Start(t.Context()); err != nil { // it elects itself in a new term
		t.Fatal(err)
	}
	drivertest.Eventually(t, "the session is renewed", func() bool {
		_, err := s.Renew(s.Ctx, session, 0, true)
		return err == nil
	})
	must(s.client.Revoke(s.Ctx, clientv3.LeaseID(first.Lease)))
	if leases := s.MustRenew(session).Leases; len(leases) != 1 || leases[0].Token != token {
		t.Errorf("the session has %v, want the token %d", leases, token)
	}
	second := key()[0]
	if left := must(s.client.TimeToLive(s.Ctx, clientv3.LeaseID(second.Lease))); left.GrantedTTL != int64(maxLease.Seconds()) || string(second.Value) != string(first.Value) {
		t.Errorf("the key has the value %s and a lease of %d s, want %s and %v", second.Value, left.GrantedTTL, first.Value, maxLease)
	}

	// The answer to another replacement is lost, so the session does not know the etcd lease of its key.
	unknown := must(s.client.Grant(s.Ctx, int64(maxLease.Seconds())))
	must(s.client.Put(s.Ctx, s.keys.session(session), "", clientv3.WithIgnoreValue(), clientv3.WithLease(unknown.ID)))
	if err := s.CloseSession(s.Ctx, session); err != nil || len(key()) > 0 {
		t.Errorf("CloseSession returned %v and left %v", err, key())
	}
}

// On an overloaded server, the etcd lease can end before Open has attached the session's key to it.
func TestSessionExpiresDuringOpen(t *testing.T) {
	t.Parallel()
	type expires struct{}
	intercept := func(ctx context.Context, method string, request, answer any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		err := invoke(ctx, method, request, answer, conn, options...)
		if granted, ok := answer.(*pb.LeaseGrantResponse); ok && err == nil && ctx.Value(expires{}) != nil {
			_, err = pb.NewLeaseClient(conn).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: granted.ID})
		}
		return err
	}
	options := Options{Namespace: newNamespace(), DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(intercept)}}
	s := openStore(t, options, sharedServer.For(t).Addr)
	if _, err := s.Open(context.WithValue(s.Ctx, expires{}, true), maxLease, ""); !errors.Is(err, backend.ErrExpired) {
		t.Errorf("got %v, want ErrExpired", err)
	}
	s.MustAcquire(s.OpenSession(maxLease), "a")
}
