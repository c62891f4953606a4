package cas_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// meteredKV is 10 ms away. It counts the calls for sessions, and the reads of leases.
type meteredKV struct {
	*cas.Memory
	sessionCalls, leaseReads atomic.Int64
	listTime                 time.Duration // of the leases
}

func (k *meteredKV) travel(key string) {
	if strings.HasPrefix(key, "session/") {
		k.sessionCalls.Add(1)
	}
	time.Sleep(10 * time.Millisecond)
}

func (k *meteredKV) Get(ctx context.Context, key string) (cas.Entry, error) {
	if k.travel(key); strings.HasPrefix(key, "lease/") {
		k.leaseReads.Add(1)
	}
	return k.Memory.Get(ctx, key)
}

func (k *meteredKV) Put(ctx context.Context, key string, value []byte, version string) (string, error) {
	k.travel(key)
	return k.Memory.Put(ctx, key, value, version)
}

func (k *meteredKV) Delete(ctx context.Context, key, version string) error {
	k.travel(key)
	return k.Memory.Delete(ctx, key, version)
}

func (k *meteredKV) List(ctx context.Context, prefix string) ([]cas.Entry, error) {
	entries, err := k.Memory.List(ctx, prefix)
	if prefix == "lease/" {
		k.leaseReads.Add(int64(len(entries)))
		time.Sleep(k.listTime)
	}
	return entries, err
}

// openVirtual is openDriver with the clock of testing/synctest.
func openVirtual(t *testing.T, kv cas.KV, lease time.Duration) *driver {
	d := &driver{Store: open(t, kv), t: t}
	d.SetClocks(actor.NewGoClock(), func() uint64 { return uint64(time.Now().UnixMicro()) })
	d.open(lease)
	return d
}

func TestNamesOfACallShareTheReadsOfSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, names := &meteredKV{Memory: cas.NewMemory()}, drivertest.Names(100)
		first, second := openVirtual(t, kv, time.Hour), openVirtual(t, kv, time.Minute)
		check := func(what string, f func()) {
			kv.sessionCalls.Store(0)
			if f(); kv.sessionCalls.Load() > 5 {
				t.Errorf("%s made %d calls for sessions, want at most 5", what, kv.sessionCalls.Load())
			}
		}
		leases := first.acquire(names...)
		check("joining 100 queues", func() { second.acquire(names...) })
		check("handing over 100 leases", func() { first.release(leases...) })
		time.Sleep(2 * time.Minute)
		check("taking over 100 leases", func() { leases = first.acquire(names...) })
		if len(leases) != len(names) {
			t.Errorf("took over %d leases, want %d", len(leases), len(names))
		}
	})
}

func TestRenewalReadsEachLeaseOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, names := &meteredKV{Memory: cas.NewMemory()}, drivertest.Names(1000)
		other, d := openVirtual(t, kv, time.Hour), openVirtual(t, kv, time.Hour)
		held := other.acquire(names[:500]...)
		d.acquire(names...)
		other.release(held[0])
		kv.leaseReads.Store(0)
		if r := d.renew(0); len(r.Leases) != 501 || kv.leaseReads.Load() != 1000 {
			t.Errorf("listed %d leases with %d reads, want 501 with 1000", len(r.Leases), kv.leaseReads.Load())
		}
	})
}

func TestLargeWatchReliesOnNotifications(t *testing.T) {
	testtier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		kv, names := &meteredKV{Memory: cas.NewMemory()}, drivertest.Names(1000)
		owner, next := openVirtual(t, kv.Memory, time.Hour), openVirtual(t, kv.Memory, 5*time.Second)
		leases := owner.acquire(names...)
		next.acquire(names[0])
		set, reports := backend.NewNameSet(), make(chan []string, len(names))
		set.Update(names, nil)
		watcher := openVirtual(t, kv, time.Hour)
		go watcher.Watch(t.Context(), set, func(names ...string) { reports <- names })
		expect := func(name string, within time.Duration) {
			t.Helper()
			time.Sleep(within)
			var got []string
			for len(reports) > 0 {
				got = append(got, <-reports...)
			}
			if !slices.Equal(got, []string{name}) {
				t.Errorf("%v were reported within %v, want %s", got, within, name)
			}
		}
		time.Sleep(4 * time.Second) // two polls agree
		next.renew(0)
		kv.leaseReads.Store(0)

		owner.release(leases[0]) // to a session that then expires
		expect(names[0], 9*time.Second)
		if n := kv.leaseReads.Load(); n != 0 {
			t.Errorf("the polls read %d leases, want none", n)
		}

		e, _ := kv.Memory.Get(t.Context(), "lease/"+names[1])
		kv.Memory.Delete(t.Context(), e.Key, e.Version) // has no notification
		expect(names[1], 18*time.Second)
	})
}

func TestSlowListsDoNotUseUpTheStore(t *testing.T) {
	for _, test := range []struct {
		listTime  time.Duration
		isRoutine bool
		want      []int // the renewals that have a list
	}{
		{time.Second, false, []int{0, 1, 2, 3, 4}},
		{4 * time.Second, false, []int{0, 4}},
		{4 * time.Second, true, []int{0, 1, 2, 3, 4}},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := openVirtual(t, &meteredKV{Memory: cas.NewMemory(), listTime: test.listTime}, time.Hour)
			d.acquire(drivertest.Names(300)...)
			var known uint64
			var listed []int
			for i := range 5 {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				r, err := d.Renew(ctx, d.session, known, true)
				switch {
				case err != nil, r.Remaining != time.Hour, !r.Complete && r.Revision != 0:
					t.Fatalf("got %+v, %v", r, err)
				case r.Complete:
					listed = append(listed, i)
				}
				if test.isRoutine {
					known = r.Revision
				}
				<-ctx.Done()
			}
			if !slices.Equal(listed, test.want) {
				t.Errorf("%+v: got %v", test, listed)
			}
		})
	}
}

func TestCloseAnswersInTimeIfItsCleanupIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := &busyKV{KV: cas.NewMemory()}
		owner, waiter := openVirtual(t, kv.KV, time.Hour), openVirtual(t, kv, time.Hour)
		owner.acquire("busy")
		waiter.acquire("busy")
		kv.busy.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := waiter.CloseSession(ctx, waiter.session); err != nil || ctx.Err() != nil {
			t.Errorf("got %v, and %v from the context; want an answer before the deadline", err, ctx.Err())
		}
	})
}

func TestRestsDoNotDelayTheEighthList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, names := &meteredKV{Memory: cas.NewMemory(), listTime: 3 * time.Second}, drivertest.Names(300)
		openVirtual(t, kv.Memory, time.Hour).acquire(names...)
		d := openVirtual(t, kv, time.Hour)
		d.acquire(names...)
		renew := func(known uint64, full bool) backend.Renewal {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			r, _ := d.Renew(ctx, d.session, known, full)
			<-ctx.Done()
			return r
		}
		known := renew(0, true).Revision
		for range 7 {
			renew(known, false) // reads only the awaited names
		}
		d.acquire("new")
		if r := renew(known, true); len(r.Leases) != 1 {
			t.Errorf("got %+v, want the list", r)
		}
	})
}

// laggingKV returns an old record for one key while that is set.
type laggingKV struct {
	*cas.Memory
	old atomic.Pointer[cas.Entry]
}

func (k *laggingKV) Get(ctx context.Context, key string) (cas.Entry, error) {
	if old := k.old.Load(); old != nil && old.Key == key {
		return *old, nil
	}
	return k.Memory.Get(ctx, key)
}

func TestLargeWatchDoesNotKeepAStaleRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, names := &laggingKV{Memory: cas.NewMemory()}, drivertest.Names(300)
		owner := openVirtual(t, kv.Memory, time.Hour)
		leases := owner.acquire(names...)
		set := backend.NewNameSet()
		set.Update(names, nil)
		var reported atomic.Bool
		go openVirtual(t, kv, time.Hour).Watch(t.Context(), set, func(...string) { reported.Store(true) })
		time.Sleep(4 * time.Second)

		old, _ := kv.Get(t.Context(), "lease/"+names[0])
		kv.old.Store(&old)
		owner.release(leases[0])
		time.Sleep(6 * time.Second) // the client's attempt and two polls find the name held
		kv.old.Store(nil)
		reported.Store(false)
		if time.Sleep(3 * time.Second); !reported.Load() {
			t.Error("the next poll has not reported the release")
		}
	})
}
