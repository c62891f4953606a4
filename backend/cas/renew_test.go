package cas_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

// busyKV can leave the reads of the lease "busy" without an answer.
type busyKV struct {
	cas.KV
	busy atomic.Bool
}

func (k *busyKV) Get(ctx context.Context, key string) (cas.Entry, error) {
	if k.busy.Load() && strings.HasSuffix(key, "busy") {
		<-ctx.Done()
		return cas.Entry{}, ctx.Err()
	}
	return k.KV.Get(ctx, key)
}

func TestRenewalOmitsAListThatTakesTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := &busyKV{KV: cas.NewMemory()}
		owner, taker := openDriver(t, kv, time.Hour), openDriver(t, kv.KV, time.Hour)
		lease := owner.acquire("busy")[0]
		renew := func(busy bool) (backend.Renewal, error) {
			kv.busy.Store(busy)
			defer kv.busy.Store(false)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return owner.Renew(ctx, owner.session, 0, true)
		}
		if r, err := renew(true); err != nil || r.Complete || r.Revision != 0 || r.Remaining != time.Hour {
			t.Errorf("got %+v, %v; want a renewal without a list or a revision", r, err)
		}
		if r, err := renew(false); err != nil || len(r.Leases) != 1 {
			t.Errorf("got %+v, %v; want the list", r, err)
		}

		holder := backend.Holder{Name: "busy", Session: owner.session, Token: lease.Token}
		if taken, _, err := taker.Take(t.Context(), taker.session, holder); !taken {
			t.Fatal(err)
		}
		if r, err := renew(true); err == nil {
			t.Errorf("got %+v; want an error, because the owner would keep a lease that was taken", r)
		}
	})
}

// queueKV does one write or deletion at a time, and each takes 50 ms once it is slow.
type queueKV struct {
	cas.KV
	worker chan struct{}
	slow   atomic.Bool
}

func (k *queueKV) takeTurn() {
	if k.slow.Load() {
		k.worker <- struct{}{}
		time.Sleep(50 * time.Millisecond)
		<-k.worker
	}
}

func (k *queueKV) Put(ctx context.Context, key string, value []byte, version string) (string, error) {
	k.takeTurn()
	return k.KV.Put(ctx, key, value, version)
}

func (k *queueKV) Delete(ctx context.Context, key, version string) error {
	k.takeTurn()
	return k.KV.Delete(ctx, key, version)
}

func TestDeletionsLeaveRoomForRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lease, names = 6 * time.Second, 257 // one more than a session keeps
		kv := &queueKV{KV: cas.NewMemory(), worker: make(chan struct{}, 1)}
		d := openDriver(t, kv, lease)
		var leases []backend.Lease
		for i := range names {
			leases = append(leases, d.acquire(fmt.Sprint("name-", i))...)
		}
		d.release(leases[1:]...)
		kv.slow.Store(true)
		d.release(leases[0])
		for range 20 {
			began := time.Now()
			d.renew(0)
			if took := time.Since(began); took > lease/6 {
				t.Errorf("a renewal took %v", took)
			}
			time.Sleep(time.Second)
		}
		kv.slow.Store(false)
		if n := count(t, kv, ""); n > names/2 {
			t.Errorf("%d records are left", n)
		}
	})
}

// overlapKV records the greatest number of deletions that were under way together. Each is prompt.
type overlapKV struct {
	cas.KV
	mu             sync.Mutex
	underWay, most int
}

func (k *overlapKV) add(n int) (most int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.underWay += n
	k.most = max(k.most, k.underWay)
	return k.most
}

func (k *overlapKV) Delete(ctx context.Context, key, version string) error {
	k.add(1)
	defer k.add(-1)
	time.Sleep(time.Millisecond)
	return k.KV.Delete(ctx, key, version)
}

func TestPromptDeletionsGrowToSixtyFourAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const names, limit = 257, 64 // one more than a session keeps
		kv := &overlapKV{KV: cas.NewMemory()}
		d := openDriver(t, kv, time.Hour)
		var leases []backend.Lease
		for i := range names {
			leases = append(leases, d.acquire(fmt.Sprint("name-", i))...)
		}
		d.release(leases...)
		time.Sleep(time.Second)
		if most := kv.add(0); most != limit {
			t.Errorf("%d deletions were under way together, want %d", most, limit)
		}
	})
}

// burstKV becomes slow after some deletions, like a server that allows a burst.
type burstKV struct {
	queueKV
	burst atomic.Int64
}

func (k *burstKV) Delete(ctx context.Context, key, version string) error {
	if k.burst.Add(-1) == 0 {
		k.slow.Store(true)
	}
	return k.queueKV.Delete(ctx, key, version)
}

func TestDeletionsYieldWhenTheStoreBecomesSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lease, names = 6 * time.Second, 257
		kv := &burstKV{queueKV: queueKV{KV: cas.NewMemory(), worker: make(chan struct{}, 1)}}
		d := openDriver(t, kv, lease)
		var leases []backend.Lease
		for i := range names {
			leases = append(leases, d.acquire(fmt.Sprint("name-", i))...)
		}
		kv.burst.Store(30)
		d.release(leases...)
		time.Sleep(3 * time.Second) // the deletions that began together have ended
		for range 10 {
			began := time.Now()
			d.renew(0)
			if took := time.Since(began); took > lease/16 {
				t.Errorf("a renewal took %v", took)
			}
			time.Sleep(time.Second)
		}
		if !kv.slow.Swap(false) {
			t.Error("the store has not become slow")
		}
		if n := count(t, kv, ""); n > names/2 {
			t.Errorf("%d records are left", n)
		}
	})
}
