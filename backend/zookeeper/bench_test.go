package zookeeper

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/ratio"
	"github.com/simba-go/simba/internal/servers"
)

// durableServer waits for the disk after each write, as servers outside of tests do.
var durableServer = servers.Share(servers.ZooKeeper, "forceSync=yes")

// openDurable opens a new namespace of durableServer.
func openDurable(b *testing.B) *store {
	return openStore(b, []string{durableServer.For(b).Addr}, Options{Namespace: newNamespace()})
}

// plainClient uses the library directly.
type plainClient struct {
	*store
	conn *zk.Conn
	node string
}

func newPlainClient(b *testing.B, s *store) *plainClient {
	d := &plainClient{store: s, conn: s.rawClient(), node: s.tree.session("plain")}
	if _, err := d.conn.Create(d.node, nil, zk.FlagEphemeral, s.acl.list); err != nil {
		b.Fatal(err)
	}
	return d
}

// createAndDelete creates a node and deletes it.
func (d *plainClient) createAndDelete(name string) {
	path := d.tree.note(name)
	if _, err := d.conn.Create(path, nil, zk.FlagPersistent, d.acl.list); err != nil {
		d.tb.Error(err)
	}
	if err := d.conn.Delete(path, -1); err != nil {
		d.tb.Error(err)
	}
}

// Compares an acquisition and a release with creating and deleting a node by the library alone. With a ratio of at most 1.25, the throughput is at
// least 0.8 of that. For 32 names, which a client acquires in one call, the library uses 32 goroutines.
func BenchmarkAcquireRelease(b *testing.B) {
	for _, size := range []int{1, 32} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			s := openDurable(b)
			session := s.mustOpen(time.Minute).Session
			s.keepRenewing(session)
			d := newPlainClient(b, s)
			names := make([]string, size)
			for i := range names {
				names[i] = fmt.Sprint("name-", i)
			}
			ratio.Report(b, 10, func(n int) {
				for range n {
					s.acquireAndRelease(session, names)
				}
			}, func(n int) {
				var running sync.WaitGroup
				for _, name := range names {
					running.Go(func() {
						for range n {
							d.createAndDelete(name)
						}
					})
				}
				running.Wait()
			})
		})
	}
}

// acquireAndRelease acquires free names in one call, and releases them in another one.
func (s *store) acquireAndRelease(session string, names []string) {
	outcomes, err := s.Acquire(s.ctx, session, names, backend.EachOrQueue)
	if err != nil {
		s.tb.Fatal(err)
	}
	leases := make([]backend.Lease, len(outcomes))
	for i, o := range outcomes {
		leases[i] = backend.Lease{Name: o.Name, Token: o.Token}
	}
	if err := s.Release(s.ctx, session, leases); err != nil {
		s.tb.Fatal(err)
	}
}

// Compares eight sessions that contend for a name, and hold it for a millisecond each time, with the library's own lock. Each contender has its
// own connections.
func BenchmarkContention(b *testing.B) {
	const contenders, work = 8, time.Millisecond
	s := openDurable(b)
	requests := &requestCounter{}
	var ours, plain []func()
	for range contenders {
		w := openStore(b, s.servers, Options{Namespace: s.tree.root, Dial: requests.dial}).newWaiter()
		w.keepRenewing(w.session)
		ours = append(ours, func() {
			token := w.lock("name")
			time.Sleep(work)
			w.mustRelease(w.session, "name", token)
		})
		lock := zk.NewLock(s.rawClient(), s.tree.note("lock"), s.acl.list)
		plain = append(plain, func() {
			if err := lock.Lock(); err != nil {
				b.Error(err)
			}
			time.Sleep(work)
			if err := lock.Unlock(); err != nil {
				b.Error(err)
			}
		})
	}
	locks := 0
	all := func(each []func()) func(n int) {
		return func(n int) {
			var running sync.WaitGroup
			for _, lock := range each {
				running.Go(func() {
					for range n {
						lock()
					}
				})
			}
			running.Wait()
		}
	}
	ratio.Report(b, 5, func(n int) { locks += n * contenders; all(ours)(n) }, all(plain))
	b.ReportMetric(float64(requests.Load())/float64(locks), "requests/lock")
}

// keepRenewing renews sessions every second, until the end of the benchmark.
func (s *store) keepRenewing(sessions ...string) {
	stop := make(chan struct{})
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(time.Second):
			}
			for _, session := range sessions {
				s.mustRenew(session)
			}
		}
	})
	s.tb.Cleanup(func() {
		close(stop)
		renewing.Wait()
	})
}

// Compares a renewal, with and without the list of leases, with a single write.
func BenchmarkRenew(b *testing.B) {
	for _, leases := range []int{1, 1000} {
		for _, full := range []bool{false, true} {
			b.Run(fmt.Sprintf("%d/full=%t", leases, full), func(b *testing.B) {
				s := openDurable(b)
				session := s.mustOpen(time.Minute).Session
				names := make([]string, leases)
				for i := range names {
					names[i] = fmt.Sprint("name-", i)
				}
				if _, err := s.Acquire(s.ctx, session, names, backend.Each); err != nil {
					b.Fatal(err)
				}
				known := s.mustRenew(session).Revision
				d := newPlainClient(b, s)
				ratio.Report(b, 20, func(n int) {
					for range n {
						if _, err := s.Renew(s.ctx, session, known, full); err != nil {
							b.Fatal(err)
						}
					}
				}, func(n int) {
					for range n {
						if _, err := d.conn.Set(d.node, nil, -1); err != nil {
							b.Fatal(err)
						}
					}
				})
			})
		}
	}
}

// Compares one call for a thousand names with one call for each name.
func BenchmarkBatch(b *testing.B) {
	s := openDurable(b)
	session := s.mustOpen(time.Minute).Session
	s.keepRenewing(session)
	names := make([]string, backend.MaxBatch)
	for i := range names {
		names[i] = fmt.Sprint("name-", i)
	}
	take := func(names []string) { s.acquireAndRelease(session, names) }
	ratio.Report(b, 1, func(int) { take(names) }, func(int) {
		for i := range names {
			take(names[i : i+1])
		}
	})
}

// Measures the time from a release to the acquisition by a waiting session, in round trips. A round trip is one write by the
// library. Both use the same percentile, because a slow disk delays both.
func BenchmarkTakeover(b *testing.B) {
	s := openDurable(b)
	other := openStore(b, s.servers, Options{Namespace: s.tree.root})
	owner, waiter := s.mustOpen(time.Minute).Session, other.mustOpen(time.Minute).Session
	s.keepRenewing(owner)
	other.keepRenewing(waiter)
	d := newPlainClient(b, s)
	vacated := make(chan struct{}, 1)
	set := backend.NewNameSet()
	set.Update([]string{"name"}, nil)
	go other.Watch(other.lifetime.Context(), set, func(...string) {
		select {
		case vacated <- struct{}{}:
		default:
		}
	})
	token := s.mustAcquire(owner, "name")
	takeover := func() time.Duration {
		for len(vacated) > 0 {
			<-vacated
		}
		begin := time.Now()
		go s.Release(s.ctx, owner, []backend.Lease{{Name: "name", Token: token}})
		for {
			select {
			case <-vacated:
			case <-time.After(waitLimit):
				b.Fatal("the watch did not report the release")
			}
			outcomes, err := other.Acquire(other.ctx, waiter, []string{"name"}, backend.Each)
			if err != nil {
				b.Fatal(err)
			}
			if outcomes[0].Won {
				took := time.Since(begin)
				other.mustRelease(waiter, "name", outcomes[0].Token)
				token = s.mustAcquire(owner, "name")
				return took
			}
		}
	}
	var trips, takeovers []time.Duration
	for b.Loop() {
		begin := time.Now()
		if _, err := d.conn.Set(d.node, nil, -1); err != nil {
			b.Fatal(err)
		}
		trips = append(trips, time.Since(begin))
		takeovers = append(takeovers, takeover())
	}
	slices.Sort(trips)
	slices.Sort(takeovers)
	b.ReportMetric(0, "ns/op")
	for _, p := range []int{50, 99} {
		trip, took := trips[len(trips)*p/100], takeovers[len(takeovers)*p/100]
		b.ReportMetric(float64(trip), fmt.Sprintf("trip-p%d-ns", p))
		b.ReportMetric(float64(took)/float64(trip), fmt.Sprintf("takeover-p%d-trips", p))
	}
}
