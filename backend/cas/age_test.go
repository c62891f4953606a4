package cas_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// machine starts processes in virtual time.
type machine struct {
	t    *testing.T
	kv   cas.KV
	skew time.Duration // of its wall clock
}

const jobLease = 15 * time.Second

// start starts a process, without MigrateNew.
func (m machine) start() *driver {
	d := &driver{Store: cas.New(m.kv), t: m.t}
	m.t.Cleanup(func() { d.Close() })
	d.SetClocks(actor.NewGoClock(), func() uint64 { return uint64(time.Now().Add(m.skew).UnixMicro()) })
	d.open(jobLease)
	return d
}

// try runs a process that tries a name once and exits.
func (m machine) try(name string) (won bool) {
	d := m.start()
	defer d.Close()
	defer d.CloseSession(m.t.Context(), d.session)
	return len(d.acquire(name)) == 1
}

// expectWait checks that short-lived processes get a name after a lease and the tolerance.
func (m machine) expectWait(name string) {
	m.t.Helper()
	began := time.Now()
	for !m.try(name) && time.Since(began) < time.Minute {
		time.Sleep(time.Second)
	}
	if took := time.Since(began); took != jobLease+6*time.Second {
		m.t.Errorf("with a skew of %v, the tries ended after %v, want 21s", m.skew, took)
	}
}

func TestShortLivedProcesses(t *testing.T) {
	for _, skew := range []time.Duration{0, time.Hour, -time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			kv := cas.NewMemory()
			m := machine{t, kv, skew}
			m.expectWait("job") // the store is new
			dead := machine{t, kv, 0}.start()
			dead.acquire("job", "never-used-again")
			dead.Close()
			m.expectWait("job")
			if n := kv.Len(); n != 2 {
				t.Errorf("%d records are left, want only the state and the format", n)
			}
		})
	}
}

// jumpingKV has a clock that can jump ahead.
type jumpingKV struct {
	cas.KV
	jump atomic.Int64
}

func (k *jumpingKV) Age(context.Context, string, string) (time.Duration, error) {
	return time.Duration(k.jump.Load()), nil
}

func TestClockOfTheStoreJumps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := &jumpingKV{KV: cas.NewMemory()}
		open(t, kv)
		m := machine{t, kv, 0}
		owner, standby := m.start(), machine{t, kv, time.Hour}.start()
		owner.acquire("job")
		standby.acquire("job")
		owner.renew(0)
		standby.renew(0)
		standby.acquire("job")
		synctest.Wait()
		kv.jump.Store(int64(time.Hour))
		if len(standby.acquire("job")) > 0 {
			t.Error("a process that has seen a renewal took a valid lease")
		}
		if m.try("job") {
			t.Error("a new process with a correct clock took a valid lease")
		}
	})
}

func TestInspectionWithoutSessionOnlyReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := cas.NewMemory()
		viewer := drivertest.NewClient(t, open(t, kv))
		dead := machine{t, kv, 0}.start()
		dead.acquire("job")
		dead.Close()
		records, held := kv.Len(), viewer.Holder("job").Held
		time.Sleep(jobLease + 6*time.Second)
		if h := viewer.Holder("job"); !held || h.Held || kv.Len() != records {
			t.Errorf("held at first: %t, then %+v; %d of %d records are left", held, h, kv.Len(), records)
		}
	})
}

// The viewer finds a new renewal, which is already older than the lease.
func TestViewerThatLooksRarelySeesADeadHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := cas.NewMemory()
		store := open(t, kv)
		store.SetClocks(actor.NewGoClock(), func() uint64 { return uint64(time.Now().UnixMicro()) })
		viewer := drivertest.NewClient(t, store)
		dead := machine{t, kv, 0}.start()
		dead.acquire("job")
		held := viewer.Holder("job").Held
		dead.renew(0)
		dead.Close()
		time.Sleep(jobLease + 6*time.Second)
		if h := viewer.Holder("job"); !held || h.Held {
			t.Errorf("held at first: %t, then %+v", held, h)
		}
	})
}

func TestContenderThatLooksRarelyTrustsOnlyItsOwnClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := &jumpingKV{KV: cas.NewMemory()}
		open(t, kv)
		owner, standby := machine{t, kv, 0}.start(), machine{t, kv, time.Hour}.start()
		standby.open(time.Hour) // it makes no call between its two attempts
		owner.acquire("job")
		standby.acquire("job")
		for range 4 {
			time.Sleep(jobLease / 3)
			owner.renew(0)
		}
		synctest.Wait()
		kv.jump.Store(int64(time.Hour))
		if len(standby.acquire("job")) > 0 {
			t.Error("a process that has seen a renewal took a valid lease")
		}
	})
}

// sweptKV deletes a record just before its age is read, as the sweep of any process may.
type sweptKV struct{ *cas.Memory }

func (k sweptKV) Age(ctx context.Context, key, version string) (time.Duration, error) {
	k.Delete(ctx, key, version)
	return k.Memory.Age(ctx, key, version)
}

func TestDeadOwnerIsSweptDuringTry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := cas.NewMemory()
		open(t, kv)
		d := machine{t, sweptKV{kv}, 0}.start()
		synctest.Wait()
		overwrite(t, kv, "session/DEAD", `{"lease_ns":1000000000,"renewals":7}`)
		overwrite(t, kv, "lease/job", `{"token":5,"session":"DEAD"}`)
		if len(d.acquire("job")) != 1 {
			t.Error("the name is held by a session that has ended")
		}
	})
}

// The owner is a client of format 1, so its record does not show that it is recent.
func TestClockOfTheStoreJumpsBesideFormat1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := &jumpingKV{KV: cas.NewMemory()}
		open(t, kv)
		m := machine{t, kv, 0}
		kv.jump.Store(int64(time.Hour))
		overwrite(t, kv, "lease/job", `{"token":5,"session":"OLD"}`)
		for renewals := range 10 {
			overwrite(t, kv, "session/OLD", fmt.Sprintf(`{"lease_ns":%d,"renewals":%d}`, jobLease, renewals+1))
			time.Sleep(jobLease / 3)
			if m.try("job") {
				t.Fatal("a new process took a valid lease")
			}
		}
		time.Sleep(jobLease)
		if !m.try("job") {
			t.Error("the name is still held after its owner has died")
		}
	})
}

func TestClockOfTheStoreJumpsWhileFormat1Withholds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := &jumpingKV{KV: cas.NewMemory()}
		kv.jump.Store(int64(time.Hour))
		overwrite(t, kv, "store/state", `{"new":true}`)
		m := machine{t, kv, 0}
		early := m.try("job")
		time.Sleep(jobLease)
		if late := m.try("job"); early || !late {
			t.Errorf("granted immediately: %t, and after a lease: %t", early, late)
		}
	})
}

// A process that rarely tries a name has not watched its owner in between.
func TestRareTriesOfOneProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := cas.NewMemory()
		open(t, kv)
		owner, other := machine{t, kv, 0}.start(), machine{t, kv, 0}.start()
		synctest.Wait()
		other.open(24 * time.Hour)
		owner.acquire("job")
		other.acquire("job")
		for range 10 {
			time.Sleep(jobLease / 3)
			owner.renew(0)
		}
		owner.Close()
		time.Sleep(30 * time.Minute)
		if len(other.acquire("job")) != 1 {
			t.Error("the name is held long after its owner has died")
		}
	})
}
