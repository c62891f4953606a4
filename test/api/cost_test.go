package api_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/observe"
)

// holdNames makes another session hold n names for an hour, and returns them.
func holdNames(tb testing.TB, store *memory.Store, n int) []string {
	tb.Helper()
	ctx := context.Background()
	grant, err := store.Open(ctx, time.Hour, "holder")
	if err != nil {
		tb.Fatal(err)
	}
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprint("name-", i)
	}
	for batch := range slices.Chunk(names, backend.MaxBatch) {
		if _, err := store.Acquire(ctx, grant.Session, batch, backend.Each); err != nil {
			tb.Fatal(err)
		}
	}
	return names
}

// The client makes one renewal per interval for ten thousand candidates, and one call to acquire per thousand
// names and attempt period. With queues, that period is a lease, and has only an eighth of the names.
func TestCallsOfTenThousandCandidates(t *testing.T) {
	testtier.Long(t)
	testtier.NoRace(t)
	t.Run("queues", func(t *testing.T) { testCallsOfCandidates(t, lease, false) })
	t.Run("no queues", func(t *testing.T) { testCallsOfCandidates(t, interval/2, true) })
}

func testCallsOfCandidates(t *testing.T, period time.Duration, noQueues bool) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		const n, periods = 10_000, 6
		names := holdNames(t, env.store, n)
		p := env.start(simba.WithRetryJitter(0)) // so that the attempt periods have the same length
		p.store.noQueues.Store(noQueues)
		for _, name := range names {
			must(p.Elect(name, simba.Listener{}))
		}
		time.Sleep(interval + time.Second) // not at the moment of a renewal or an attempt
		renewals, attempts := p.store.count(opRenew), p.store.count(opAcquire)
		time.Sleep(periods * period)
		synctest.Wait()
		if r := p.store.count(opRenew) - renewals; r > int(periods*period/interval) {
			t.Errorf("%d renewals in %d intervals", r, periods*period/interval)
		}
		asked := n / 8
		if noQueues {
			asked = n
		}
		if a := p.store.count(opAcquire) - attempts; a > periods*(asked/backend.MaxBatch+2) || a < periods*asked/backend.MaxBatch {
			t.Errorf("%d calls to acquire in %d attempt periods", a, periods)
		}
		if r := p.store.count(opRelease); r != 0 {
			t.Errorf("%d releases", r)
		}
	})
}

// A lock that is held needs no goroutine, and little memory in the client.
func TestHeldLocksAreCheap(t *testing.T) {
	const n = 10_000
	store := memory.New()
	c := must(simba.Open(t.Context(), store, simba.WithLogger(discardLogs)))
	defer c.Close(context.Background())
	must(c.Lock(t.Context(), "first"))
	heap := func() uint64 {
		runtime.GC()
		runtime.GC() // a second time, because pools keep their objects during one collection
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before, goroutines := heap(), runtime.NumGoroutine()
	locks := make([]*simba.Lock, n)
	for i := range locks {
		locks[i] = must(c.Lock(t.Context(), fmt.Sprint("order-", i)))
	}
	perLock := (heap() - before) / n
	if perLock > 1500 {
		t.Errorf("a held lock needs %d bytes, want at most 1500", perLock)
	}
	if more := runtime.NumGoroutine() - goroutines; more > 10 {
		t.Errorf("%d held locks need %d more goroutines", n, more)
	}
	t.Logf("a held lock needs %d bytes", perLock)
	runtime.KeepAlive(locks)
}

func TestReadingTermDoesNotAllocate(t *testing.T) {
	p := realTime(t).start()
	l := must(p.Lock(t.Context(), "n"))
	e := must(p.Elect("e", simba.Listener{}))
	testprocess.Eventually(t, "the term of the election", func() bool { return e.Term() != nil })
	if n := testing.AllocsPerRun(1000, func() {
		if !l.Valid() || l.Remaining() <= 0 || l.EnsureValid(time.Second) != nil || !e.Term().Valid() || l.Token() == 0 {
			t.Error("the lock is not valid")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// openForBenchmark opens a client on a new store.
func openForBenchmark(b *testing.B) *simba.Client {
	b.Helper()
	c, err := simba.Open(b.Context(), memory.New(), simba.WithLogger(discardLogs))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { c.Close(context.Background()) })
	return c
}

func BenchmarkTermValid(b *testing.B) {
	c := openForBenchmark(b)
	l := must(c.Lock(b.Context(), "n"))
	b.ReportAllocs()
	for b.Loop() {
		if !l.Valid() {
			b.Fatal("not valid")
		}
	}
}

func BenchmarkLockRelease(b *testing.B) {
	c := openForBenchmark(b)
	ctx := context.Background()
	b.ReportAllocs()
	for b.Loop() {
		l, err := c.Lock(ctx, "n")
		if err != nil {
			b.Fatal(err)
		}
		if err := l.Release(ctx); err != nil {
			b.Fatal(err)
		}
	}
}

// lockInParallel locks and releases n times in all, on goroutines that have a name each.
func lockInParallel(tb testing.TB, c *simba.Client, goroutines, n int) {
	var all sync.WaitGroup
	for i := range goroutines {
		name := fmt.Sprint("name-", i)
		all.Go(func() {
			for range n / goroutines {
				if err := must(c.Lock(tb.Context(), name)).Release(tb.Context()); err != nil {
					tb.Error(err)
				}
			}
		})
	}
	all.Wait()
}

// exchanging returns a store with exchanges, but without extended notes.
func exchanging(driver backend.Exchanger) simba.Store {
	return teststore.Func(func() actor.Behavior { return backend.ServeExchanger(driver) })
}

// delayAttempts makes each attempt take a millisecond, so that callers meet in one batch.
func delayAttempts(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
	if call.Method == "Acquire" || call.Method == "Exchange" {
		time.Sleep(time.Millisecond)
	}
	return do(ctx)
}

func TestBusyLocksAllocateLittle(t *testing.T) {
	if info, _ := debug.ReadBuildInfo(); slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("under the race detector, sync.Pool drops objects at random")
	}
	// In virtual time, the count does not depend on the speed of the machine.
	virtualTime(t, func(t *testing.T, env *testEnv) {
		const goroutines, n = 256, 256 * 40
		c := must(env.open(t.Context(), exchanging(teststore.Intercept(env.store, delayAttempts))))
		defer c.Close(t.Context())
		each := testing.AllocsPerRun(1, func() { lockInParallel(t, c, goroutines, n) }) / n
		if each > 15 {
			t.Errorf("a lock and its release need %.2f allocations, want at most 15", each)
		}
		t.Logf("%.2f allocations", each)
	})
}

func BenchmarkBusyLocks(b *testing.B) {
	for _, goroutines := range []int{32, 256} {
		b.Run(fmt.Sprint(goroutines), func(b *testing.B) {
			b.ReportAllocs()
			lockInParallel(b, openForBenchmark(b), goroutines, b.N)
		})
	}
}

// BenchmarkSnapshot measures snapshots of a client with 10,000 locks, as several readers of a status page cause them.
func BenchmarkSnapshot(b *testing.B) {
	c := openForBenchmark(b)
	for i := range 10_000 {
		must(c.Lock(b.Context(), fmt.Sprint("order-", i)))
	}
	b.SetParallelism(100)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			c.Snapshot()
		}
	})
}

// BenchmarkLockWithEvents measures how much longer a lock takes if the client has a logger and a function for events.
// It alternates between two clients, so that a change of the machine's load affects both.
func BenchmarkLockWithEvents(b *testing.B) {
	var records atomic.Int64
	count := func(observe.Record) { records.Add(1) }
	logger := slog.New(slog.NewTextHandler(io.Discard, nil))
	ctx := context.Background()
	silent := openForBenchmark(b)
	observed := must(simba.Open(ctx, memory.New(), simba.WithLogger(logger), simba.WithEvents(count)))
	b.Cleanup(func() { observed.Close(ctx) })
	var took [2][]time.Duration
	for b.Loop() {
		for i, c := range []*simba.Client{silent, observed} {
			begin := time.Now()
			for range 20 {
				must(c.Lock(ctx, "n")).Release(ctx)
			}
			took[i] = append(took[i], time.Since(begin)/20)
		}
	}
	var fast [2]float64 // one measurement in ten is faster: other programs have disturbed it least
	for i, t := range took {
		slices.Sort(t)
		fast[i] = float64(t[len(t)/10])
	}
	b.ReportMetric(100*(fast[1]/fast[0]-1), "%-more")
	b.ReportMetric(fast[0], "ns/lock")
	if records.Load() == 0 {
		b.Error("no events")
	}
}

func BenchmarkWithLock(b *testing.B) {
	c := openForBenchmark(b)
	ctx := context.Background()
	b.ReportAllocs()
	for b.Loop() {
		if err := c.WithLock(ctx, "n", noTask); err != nil {
			b.Fatal(err)
		}
	}
}

// memoryInUse returns the bytes of heap and stacks that are in use after a garbage collection.
func memoryInUse() float64 {
	var m runtime.MemStats
	for range 3 { // stacks shrink by half each time
		runtime.GC()
	}
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc + m.StackInuse)
}

// BenchmarkIdleCandidates starts 100,000 elections in one client, whose names another session holds, and closes
// the client. It reports the memory per candidate, and the times to start and to close.
func BenchmarkIdleCandidates(b *testing.B) {
	const n = 100_000
	for b.Loop() {
		b.StopTimer()
		store := newFaultyStore(memory.New())
		c := must(simba.Open(b.Context(), store, simba.WithLogger(discardLogs), simba.WithLease(time.Hour)))
		names := holdNames(b, store.Store, n)
		before := memoryInUse()
		b.StartTimer()
		begin := time.Now()
		for _, name := range names {
			must(c.Elect(name, simba.Listener{}))
		}
		started := time.Since(begin)
		// A candidate whose attempt has failed watches its name.
		for store.watched() < n {
			time.Sleep(time.Millisecond)
		}
		b.StopTimer()
		size := (memoryInUse() - before) / n
		// Each election has a goroutine, whose stack takes 4 KB. The heap has the other half: the
		// election, its host, mailbox and entries in the session, and 0.5 KB for operators' requests.
		if size > 8<<10 {
			b.Errorf("a candidate takes %.0f bytes, more than 8 KB", size)
		}
		b.StartTimer()
		begin = time.Now()
		if err := c.Close(context.Background()); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(size, "B/candidate")
		b.ReportMetric(started.Seconds(), "s/start")
		b.ReportMetric(time.Since(begin).Seconds(), "s/close")
		runtime.KeepAlive(names)
	}
}

// R70: goroutines that take turns at a name need one call for each turn.
func TestTurnTakesOneCall(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		store := newFaultyStore(env.store)
		c := must(env.open(t.Context(), exchanging(store)))
		defer c.Close(t.Context())
		for range 100 {
			go c.WithLock(t.Context(), "hot", func(context.Context, *simba.Term) error { time.Sleep(time.Millisecond); return nil })
		}
		time.Sleep(time.Second)
		if got := [3]int{store.count(opAcquire), store.count("Exchange"), store.count(opRelease)}; got != [3]int{1, 99, 1} {
			t.Errorf("acquisitions, exchanges and releases: %v, want 1, 99 and 1", got)
		}
	})
}

// R71: a renewal overtakes the messages of callers, here 10 s of work for the session's goroutine.
func TestBacklogDoesNotDelayRenewals(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := must(env.open(t.Context(), slowInspections(env.store), simba.WithLease(3*time.Second)))
		defer c.Close(t.Context())
		l := must(c.Lock(t.Context(), "unrelated"))
		for range 1000 {
			go c.Holders(t.Context()) // without names, so that they share no call
		}
		time.Sleep(11 * time.Second)
		if err := l.EnsureValid(0); err != nil {
			t.Error(err)
		}
	})
}

// slowInspections returns a store whose actor needs 10 ms for each inspection.
func slowInspections(store simba.Store) simba.Store {
	return teststore.Observe(store, func(msg actor.Message) {
		if _, ok := msg.(*backend.InspectRequest); ok {
			time.Sleep(10 * time.Millisecond)
		}
	})
}

func TestSnapshotsWithoutLocksIgnoreThem(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		must(p.Elect("election", simba.Listener{}))
		must(p.LockAll(t.Context(), "a", "b"))
		time.Sleep(time.Second)
		if s := p.SessionSnapshot(); s.Leases != 3 || s.State != simba.StateLive || s.Elections != nil || s.Locks != nil {
			t.Errorf("SessionSnapshot: %+v", s)
		}
		if s := p.SnapshotWithoutLocks(); s.Leases != 3 || len(s.Elections) != 1 || s.Locks != nil {
			t.Errorf("SnapshotWithoutLocks: %+v", s)
		}
	})
}

// pooledStore returns a store that has one connection for notes, and needs 10 ms for each.
func pooledStore(store *memory.Store) simba.Store {
	connection := make(chan struct{}, 1)
	return teststore.InterceptBasic(store, teststore.Before(func(ctx context.Context, call *teststore.Call) error {
		if call.Method != "PutNote" {
			return nil
		}
		select {
		case connection <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		time.Sleep(10 * time.Millisecond)
		<-connection
		return nil
	}))
}

// The store needs ten times the timeout of a call for the whole burst.
func TestBurstOfCheckpointsIsSaved(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := must(env.open(t.Context(), pooledStore(env.store), simba.WithLease(3*time.Second)))
		defer c.Close(t.Context())
		save := func(ctx context.Context, t *simba.Term) error { return t.SaveCheckpoint(ctx, []byte("1")) }
		results := make([]<-chan error, 1000)
		for i := range results {
			results[i] = async(func() error { return c.WithLock(t.Context(), fmt.Sprint("name-", i), save) })
		}
		for _, result := range results {
			if err := <-result; err != nil && !t.Failed() {
				t.Error(err)
			}
		}
	})
}

// The store sends no notifications, so only the attempts of the standby can notice a death.
func TestStandbySamplesManyNamesAndTakesOverInTime(t *testing.T) {
	const names = 800
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var asked, won atomic.Int32
		elect := func(store simba.Store, from, to int, l simba.Listener) {
			c := env.startSetOn(store)
			for i := from; i < to; i++ {
				must(c.Elect(fmt.Sprint("n", i), l))
			}
			time.Sleep(time.Second)
		}
		small, large := newFaultyStore(env.store), newFaultyStore(env.store)
		elect(small, 0, 2, simba.Listener{})
		elect(large, 2, names, simba.Listener{})
		elect(teststore.Intercept(env.store, func(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
			if call.Method == "Watch" {
				<-ctx.Done()
				return nil
			}
			if call.Method == opAcquire {
				asked.Add(int32(len(call.Names)))
			}
			return do(ctx)
		}), 0, names, simba.Listener{OnElected: func(context.Context, *simba.Term) { won.Add(1) }})

		asked.Store(0)
		time.Sleep(16 * simba.DefaultLease)
		if n := asked.Load(); n < names || n > 4*names {
			t.Errorf("the standby has asked for %d names in 16 leases; want each of %d, at most 4 times", n, names)
		}
		for i, dead := range []*faultyStore{small, large} {
			dead.inject(fail)
			defer dead.heal()
			time.Sleep(simba.DefaultLease * 7 / 6) // and the jitter
			if want := []int32{2, names}[i]; won.Load() != want {
				t.Errorf("the standby has taken over %d of %d names", won.Load(), want)
			}
		}
	})
}
