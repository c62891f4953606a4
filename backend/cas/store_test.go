package cas_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// countingKV counts the calls of a KV.
type countingKV struct {
	cas.KV
	reads, writes atomic.Int64
	listed        atomic.Int64 // records in the answers of List
}

func (k *countingKV) Get(ctx context.Context, key string) (cas.Entry, error) {
	k.reads.Add(1)
	return k.KV.Get(ctx, key)
}

func (k *countingKV) List(ctx context.Context, prefix string) ([]cas.Entry, error) {
	k.reads.Add(1)
	entries, err := k.KV.List(ctx, prefix)
	k.listed.Add(int64(len(entries)))
	return entries, err
}

func (k *countingKV) Put(ctx context.Context, key string, value []byte, version string) (string, error) {
	k.writes.Add(1)
	return k.KV.Put(ctx, key, value, version)
}

func (k *countingKV) Delete(ctx context.Context, key, version string) error {
	k.writes.Add(1)
	return k.KV.Delete(ctx, key, version)
}

// expect checks how many calls f makes.
func (k *countingKV) expect(t *testing.T, what string, reads, writes int64, f func()) {
	t.Helper()
	k.reads.Store(0)
	k.writes.Store(0)
	f()
	if k.reads.Load() != reads || k.writes.Load() != writes {
		t.Errorf("%s made %d reads and %d writes, want %d and %d", what, k.reads.Load(), k.writes.Load(), reads, writes)
	}
}

// count returns the number of records below a prefix.
func count(t *testing.T, kv cas.KV, prefix string) int {
	t.Helper()
	entries, err := kv.List(t.Context(), prefix)
	if err != nil {
		t.Fatal(err)
	}
	return len(entries)
}

// driver is a store with one session, for tests in which no call may fail.
type driver struct {
	*cas.Store
	t       testing.TB
	session string
}

func openDriver(t testing.TB, kv cas.KV, lease time.Duration) *driver {
	t.Helper()
	d := &driver{Store: open(t, kv), t: t}
	d.open(lease)
	return d
}

func (d *driver) open(lease time.Duration) {
	d.t.Helper()
	grant, err := d.Open(context.Background(), lease, "")
	if err != nil {
		d.t.Fatal(err)
	}
	d.session = grant.Session
}

func (d *driver) acquire(names ...string) (leases []backend.Lease) {
	d.t.Helper()
	outcomes, err := d.Acquire(context.Background(), d.session, names, backend.EachOrQueue)
	if err != nil {
		d.t.Fatal(err)
	}
	return drivertest.Won(outcomes)
}

func (d *driver) release(leases ...backend.Lease) {
	d.t.Helper()
	if err := d.Release(context.Background(), d.session, leases); err != nil {
		d.t.Fatal(err)
	}
}

func (d *driver) renew(known uint64) backend.Renewal {
	d.t.Helper()
	r, err := d.Renew(context.Background(), d.session, known, false)
	if err != nil {
		d.t.Fatal(err)
	}
	return r
}

func TestCallsPerOperation(t *testing.T) {
	kv := &countingKV{KV: cas.NewMemory()}
	synctest.Test(t, func(t *testing.T) {
		other := openDriver(t, kv, time.Hour)
		d := openDriver(t, kv, time.Hour)
		synctest.Wait()
		d.release(d.acquire("a")...)
		kv.expect(t, "acquiring and releasing a free name", 0, 2, func() { d.release(d.acquire("a")...) })

		for i := range 10 {
			names := make([]string, 1000)
			for k := range names {
				names[k] = fmt.Sprintf("held-%d-%d", i, k)
			}
			d.acquire(names...)
		}
		revision := d.renew(0).Revision
		kv.expect(t, "renewing a session with 10,000 leases", 0, 1, func() { d.renew(revision) })

		d.release(d.acquire("b")...)
		lease := d.acquire("b")
		kv.expect(t, "waiting in the queue of a name that is not in the index", 2, 2, func() { other.acquire("b") })
		kv.expect(t, "releasing a name with a queue", 2, 2, func() { d.release(lease...) })
		kv.expect(t, "acquiring a name from the queue", 1, 1, func() { lease = other.acquire("b") })
		kv.expect(t, "releasing it", 0, 1, func() { other.release(lease...) })
	})
}

// The manual of S3 says what these calls cost.
func TestCallsPerHour(t *testing.T) {
	for _, c := range []struct {
		lease                        time.Duration
		writes, holdReads, waitReads int64 // a client that waits writes as often as the one that holds the lease
	}{
		{15 * time.Second, 720, 2160, 6000}, // a leader reads its lease, and both places of the note for requests
		{time.Minute, 180, 540, 1740},
	} {
		synctest.Test(t, func(t *testing.T) {
			shared := cas.NewMemory()
			clients, kvs := make([]*simba.Client, 3), make([]*countingKV, 3)
			for i := range clients {
				kvs[i] = &countingKV{KV: struct{ cas.KV }{shared}} // cannot notify
				store := open(t, kvs[i])
				store.SetClocks(actor.NewGoClock(), func() uint64 { return 0 })
				client, err := simba.Open(t.Context(), store, simba.WithLease(c.lease))
				if err != nil {
					t.Fatal(err)
				}
				defer client.Close(context.Background())
				clients[i] = client
			}
			for _, client := range clients[1:] {
				if _, err := client.Run("job", func(ctx context.Context, _ *simba.Term) error {
					<-ctx.Done()
					return nil
				}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
			}
			time.Sleep(5 * time.Minute) // the sweeps are over
			for _, kv := range kvs {
				kv.reads.Store(0)
				kv.writes.Store(0)
			}
			time.Sleep(30 * time.Minute)
			for i, reads := range []int64{0, c.holdReads, c.waitReads} {
				gotReads, gotWrites := 2*kvs[i].reads.Load(), 2*kvs[i].writes.Load()
				if gotReads < reads*95/100 || gotReads > reads*105/100 || gotWrites < c.writes*95/100 || gotWrites > c.writes*105/100 {
					t.Errorf("with a lease of %v, client %d makes %d reads and %d writes in an hour; want about %d and %d",
						c.lease, i, gotReads, gotWrites, reads, c.writes)
				}
			}
		})
	}
}

// Names that were locked once leave few records, and their tokens still increase.
func TestFreeNamesAreForgotten(t *testing.T) {
	kv := cas.NewMemory()
	d := openDriver(t, kv, time.Hour)
	first := d.acquire("first")
	d.release(first...)
	for i := range 5000 {
		d.release(d.acquire(fmt.Sprint("name-", i))...)
	}
	drivertest.Eventually(t, "the records of free names are deleted", func() bool { return kv.Len() < 500 })
	if again := d.acquire("first"); again[0].Token <= first[0].Token {
		t.Errorf("R19: token %d came after token %d", again[0].Token, first[0].Token)
	}
	if err := d.CloseSession(context.Background(), d.session); err != nil {
		t.Fatal(err)
	}
	if n := kv.Len(); n != 2 {
		t.Errorf("after the last session was closed, there are %d records, want only the floor of the tokens and the format", n)
	}
}

// A session wins a name together with another one, after it has released it once. What it remembers of that release must not change the token.
func TestTokenStaysAfterAllOrNone(t *testing.T) {
	kv := cas.NewMemory()
	useOnce := func(name string) { // deletes the record of the name, and raises the floor
		other := openDriver(t, kv, time.Hour)
		other.release(other.acquire(name)...)
		if err := other.CloseSession(t.Context(), other.session); err != nil {
			t.Fatal(err)
		}
	}
	d := openDriver(t, kv, time.Hour)
	d.release(d.acquire("a")...)
	useOnce("a")
	won, err := d.Acquire(t.Context(), d.session, []string{"a", "b"}, backend.AllOrNone)
	if err != nil {
		t.Fatal(err)
	}
	useOnce("c")
	if again := d.acquire("a"); again[0].Token != won[0].Token {
		t.Errorf("R30: acquired again, the name has token %d, want %d", again[0].Token, won[0].Token)
	}
}

// slowKV delays the first call of Delete.
type slowKV struct {
	cas.KV
	delay   time.Duration
	delayed atomic.Bool
}

func (k *slowKV) Delete(ctx context.Context, key, version string) error {
	if !k.delayed.Swap(true) {
		select {
		case <-time.After(k.delay):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return k.KV.Delete(ctx, key, version)
}

// A process closes its store right after its session. That cancels the deletions that still run in the background.
func TestCloseSessionWaitsForDeletions(t *testing.T) {
	for _, c := range []struct {
		name                 string
		delay, timeout, want time.Duration
		records              int // of leases
	}{
		{"a deletion is slow", 10 * time.Second, time.Hour, 10 * time.Second, 0},
		{"the context ends first", 10 * time.Second, time.Second, time.Second / 8 * 7, 1},
		{"a deletion hangs", time.Hour, time.Hour, time.Minute, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			kv := cas.NewMemory()
			d := openDriver(t, &slowKV{KV: kv, delay: c.delay}, time.Hour)
			for i := range 500 { // starts two deletions
				d.release(d.acquire(fmt.Sprint("name-", i))...)
				synctest.Wait()
			}
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			began := time.Now()
			if err := d.CloseSession(ctx, d.session); err != nil || time.Since(began) != c.want {
				t.Errorf("%s: CloseSession returned %v after %v, want nil after %v", c.name, err, time.Since(began), c.want)
			}
			d.Close()
			if n := count(t, kv, "lease/"); n != c.records {
				t.Errorf("%s: there are %d records of leases, want %d", c.name, n, c.records)
			}
			machine{t, kv, 0}.try("next")
			if n := kv.Len(); n != 2 {
				t.Errorf("%s: the next process leaves %d records, want only the state and the format", c.name, n)
			}
		})
	}
}

// A new store deletes the records of processes that have died.
func TestSweep(t *testing.T) {
	testtier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		kv := cas.NewMemory()
		dead := open(t, kv)
		dead.SetClocks(actor.NewGoClock(), func() uint64 { return 0 })
		d := &driver{Store: dead, t: t}
		d.open(time.Minute)
		leases := d.acquire("held", "free")
		d.release(leases[1])
		dead.Close()

		alive := open(t, kv)
		alive.SetClocks(actor.NewGoClock(), func() uint64 { return 0 })
		d = &driver{Store: alive, t: t}
		d.open(2 * time.Minute)
		d.acquire("mine")
		time.Sleep(time.Minute)
		d.renew(0)
		time.Sleep(time.Minute + time.Second)
		if n := kv.Len(); n != 5 {
			t.Errorf("there are %d records after the sweep, want 5: a session, its index, a lease, the format, and the floor of the tokens", n)
		}
	})
}

// An empty store may have replaced another one, so it grants no lease for a while.
func TestNewStoreWithholdsGrants(t *testing.T) {
	clock := &clock{}
	kv := cas.NewMemory()
	var drivers []*driver
	for _, lease := range []time.Duration{10 * time.Second, 20 * time.Second, 10 * time.Second} {
		d := &driver{Store: cas.New(kv), t: t}
		defer d.Close()
		d.SetClocks(clock, clock.wall)
		d.open(lease)
		drivers = append(drivers, d)
	}
	expect := func(d *driver, want time.Duration) {
		t.Helper()
		for _, mode := range []backend.Mode{backend.Each, backend.EachOrQueue, backend.AllOrNone} {
			outcomes, err := d.Acquire(context.Background(), d.session, []string{"a", "b"}, mode)
			if err != nil {
				t.Fatal(err)
			}
			for _, o := range outcomes {
				if o.Withheld != want || o.Won != (want == 0) {
					t.Errorf("mode %d: the outcome is %+v, want %v withheld", mode, o, want)
				}
			}
		}
	}
	clock.advance(5 * time.Second)
	expect(drivers[0], 10*time.Second)
	expect(drivers[1], 15*time.Second)
	for _, d := range drivers {
		d.renew(0)
	}
	clock.advance(9 * time.Second)
	for _, d := range drivers {
		d.renew(0)
	}
	clock.advance(time.Second)
	expect(drivers[0], 0)
	drivers[0].release(drivers[0].acquire("a", "b")...)
	expect(drivers[1], 0) // the first session has waited long enough
}

// A session whose store has lost all data gets no lease there.
func TestStoreLosesItsData(t *testing.T) {
	kv := cas.NewMemory()
	d := openDriver(t, kv, time.Minute)
	d.acquire("a")
	kv.Clear()
	if outcomes, err := d.Acquire(context.Background(), d.session, []string{"b"}, backend.Each); err == nil {
		t.Errorf("a session that the store has lost acquired a name: %+v", outcomes)
	}
	if _, err := d.Renew(context.Background(), d.session, 0, false); !errors.Is(err, backend.ErrExpired) {
		t.Errorf("Renew of a session that the store has lost returned %v, want ErrExpired", err)
	}
	d.open(time.Minute)
	outcomes, err := d.Acquire(context.Background(), d.session, []string{"a"}, backend.Each)
	if err != nil || outcomes[0].Withheld == 0 {
		t.Errorf("a store that has lost its data returned %+v, %v, want no grant", outcomes, err)
	}
}

// A session that has not noticed the loss of all data gets no lease, also after another client has begun to use the empty store.
func TestLostSessionInNewStore(t *testing.T) {
	kv := cas.NewMemory()
	owner, lost := openDriver(t, kv, time.Hour), openDriver(t, kv, time.Hour)
	owner.acquire("a")
	kv.Clear()
	first := &driver{Store: cas.New(kv), t: t}
	defer first.Close()
	first.open(time.Hour)
	for range 2 { // the second attempt finds the record of the first one
		if outcomes, err := lost.Acquire(t.Context(), lost.session, []string{"a"}, backend.Each); err == nil {
			t.Errorf("a session that the store has lost got an answer about a lease that is still valid: %+v", outcomes)
		}
	}
}

// A session was opened in a new store, and makes its first attempt after that store was lost. Its waiting time does not count for the next store.
func TestLostSessionDoesNotEndWithholding(t *testing.T) {
	clock, kv := &clock{}, cas.NewMemory()
	start := func() *driver {
		d := &driver{Store: cas.New(kv), t: t}
		t.Cleanup(func() { d.Close() })
		d.SetClocks(clock, clock.wall)
		d.open(time.Hour)
		return d
	}
	idle, owner := start(), start()
	for range 3 {
		clock.advance(20 * time.Minute)
		idle.renew(0)
		owner.renew(0)
	}
	if len(owner.acquire("a")) != 1 {
		t.Fatal("the store grants no lease after a lease duration")
	}
	kv.Clear()
	first := start()
	if outcomes, err := idle.Acquire(t.Context(), idle.session, []string{"b"}, backend.Each); err == nil {
		t.Errorf("a session that the store has lost got an answer: %+v", outcomes)
	}
	if len(first.acquire("a")) != 0 {
		t.Error("the empty store granted a lease that is still valid")
	}
}

// replacedKV is a store that a test replaces by a new one, whose versions begin again.
type replacedKV struct{ cas.KV }

// A store that has lost data gives the same versions to other records. A new session neither replaces nor deletes a record by a
// version from before.
func TestVersionsRepeatAfterLoss(t *testing.T) {
	for name, use := range map[string]func(*driver){
		"acquire": func(d *driver) { d.acquire("a") },
		"close":   func(d *driver) { d.CloseSession(context.Background(), d.session) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				kv := &replacedKV{cas.NewMemory()}
				d := openDriver(t, kv, time.Hour)
				d.release(d.acquire("a")...)
				released, _ := kv.Get(t.Context(), "lease/a")
				synctest.Wait()

				kv.KV = cas.NewMemory()
				owner := openDriver(t, kv, time.Hour)
				owner.renew(0)
				owner.acquire("a")
				if held, _ := kv.Get(t.Context(), "lease/a"); held.Version != released.Version {
					t.Fatalf("the test needs equal versions, and has %q and %q", held.Version, released.Version)
				}
				if _, err := d.Renew(t.Context(), d.session, 0, false); !errors.Is(err, backend.ErrExpired) {
					t.Fatalf("Renew of a lost session returned %v, want ErrExpired", err)
				}
				d.open(time.Hour)
				use(d)
				if len(owner.renew(0).Leases) != 1 {
					t.Error("the owner has lost its lease")
				}
			})
		})
	}
}

// The store loses a release, but no renewal. The next renewal lists the lease, so the client
// releases it again.
func TestLostRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := cas.NewMemory()
		d := openDriver(t, kv, time.Hour)
		held := d.acquire("a")
		known, backup := d.renew(0), kv.Clone()
		d.release(held...)
		kv.Restore(backup)
		if r := d.renew(known.Revision); !slices.Equal(r.Leases, held) {
			t.Fatalf("the renewal lists %v, want %v", r.Leases, held)
		}
		d.release(held...)
		if len(openDriver(t, kv, time.Hour).acquire("a")) != 1 {
			t.Error("the name is still held")
		}
	})
}

func TestStress(t *testing.T) {
	kv := cas.NewMemory()
	drivertest.StressBatches(t, open(t, kv), open(t, kv))
}
