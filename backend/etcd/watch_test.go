package etcd

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// The work is counted in allocations of the process, so the test must not run in parallel.
func TestReportOfAHandoverCostsTheSameWithManyNames(t *testing.T) {
	few, many := allocationsPerReport(t, 100), allocationsPerReport(t, 1000)
	if many > 2*few {
		t.Errorf("a report takes %d allocations with 100 watched names, and %d with 1,000", few, many)
	}
}

func allocationsPerReport(t *testing.T, n int) uint64 {
	s, names := testStore(t), drivertest.Names(n)
	owner, next := s.OpenSession(time.Minute), s.OpenSession(time.Minute)
	leases := s.MustAcquireAll(owner, names...)
	if _, err := s.Acquire(s.Ctx, next, names, backend.EachOrQueue); err != nil {
		t.Fatal(err)
	}
	w := s.KeepWatching(next, append(names, "free")...)
	w.Expect("free") // after the watches of the other names have begun

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if err := s.Release(s.Ctx, owner, leases); err != nil {
		t.Fatal(err)
	}
	for range n {
		select {
		case <-w.Reported:
		case <-s.Ctx.Done():
			t.Fatal("the watch has not reported all names")
		}
	}
	runtime.ReadMemStats(&after)
	return (after.Mallocs - before.Mallocs) / uint64(n)
}

// historyCounter is a stream that counts the watches that begin at a given revision.
type historyCounter struct {
	grpc.ClientStream
	count *atomic.Int64
}

func (h historyCounter) SendMsg(m any) error {
	if r, ok := m.(*pb.WatchRequest); ok && r.GetCreateRequest().GetStartRevision() > 0 {
		h.count.Add(1)
	}
	return h.ClientStream.SendMsg(m)
}

func TestManyWatchesNeedNoHistoryAndMissNoRelease(t *testing.T) {
	t.Parallel()
	var withHistory atomic.Int64
	intercept := grpc.WithChainStreamInterceptor(func(
		ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		stream, err := open(ctx, desc, conn, method, options...)
		return historyCounter{stream, &withHistory}, err
	})
	s := openStore(t, Options{Namespace: newNamespace(), DialOptions: []grpc.DialOption{intercept}}, sharedServer.For(t).Addr)
	owner, next, names := s.OpenSession(maxLease), s.OpenSession(maxLease), drivertest.Names(200)
	leases := s.MustAcquireAll(owner, names...)
	if _, err := s.Acquire(s.Ctx, next, names, backend.EachOrQueue); err != nil {
		t.Fatal(err)
	}
	early, late := leases[0], leases[1]
	s.MustRelease(owner, early.Name, early.Token)
	s.MustQueue(owner, early.Name) // with the same key, but behind
	w := s.KeepWatching(next, names...)
	w.Expect(early.Name)
	s.MustRelease(owner, late.Name, late.Token)
	w.Expect(late.Name)
	if n := withHistory.Load(); n != 1 {
		t.Errorf("%d watches begin at a given revision, want only that of the sessions", n)
	}
}
