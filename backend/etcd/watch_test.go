package etcd

import (
	"runtime"
	"testing"
	"time"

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
