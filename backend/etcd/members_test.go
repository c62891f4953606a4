package etcd

import (
	"context"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/proxy"
)

// Requests leave a silent member, and stay with one that answers.
func TestRequestsStayAwayFromSilentMember(t *testing.T) {
	t.Parallel()
	var endpoints []string
	members := make(map[string]*proxy.Proxy)
	for range 3 {
		p := drivertest.NewProxy(t, sharedServer.For(t).Addr)
		members[p.Addr], endpoints = p, append(endpoints, p.Addr)
	}
	s := openStore(t, Options{Namespace: newNamespace()}, endpoints...)
	request := func(limit time.Duration) (member string, err error) {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		var p peer.Peer
		if _, err := pb.NewKVClient(s.client.ActiveConnection()).Range(localDeadline{ctx}, &pb.RangeRequest{Key: []byte("a")}, grpc.Peer(&p)); err != nil {
			return "", err
		}
		return p.Addr.String(), nil
	}
	for silent := range len(members) {
		var current string
		drivertest.Eventually(t, "a member answers", func() bool {
			current, _ = request(minAttempt)
			return current != ""
		})
		for range 2 * len(members) {
			if member, err := request(waitLimit); member != current {
				t.Fatalf("with %d silent members, %s has answered, but a later request returned %q, %v", silent, current, member, err)
			}
		}
		members[current].Stall()
		defer members[current].Pass()
	}
}
