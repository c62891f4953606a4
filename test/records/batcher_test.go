package records_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
)

func TestHandoverHasItsTermToSave(t *testing.T) {
	bothKinds(t, func(t *testing.T, basic bool) {
		const partitions = 280 // one by one, their saves take seven seconds
		l := newStore().link(100 * time.Millisecond)
		l.basic = basic
		c := l.open(t)
		var saved atomic.Int64
		_, err := c.Share("orders", partitions, func(ctx context.Context, _ int, term *simba.Term) error {
			<-ctx.Done()
			if term.SaveCheckpoint(ctx, []byte("offset")) == nil {
				saved.Add(1)
			}
			return nil
		})
		must(t, err)
		time.Sleep(time.Minute)
		before := l.trips.Load()
		must(t, c.Close(t.Context()))
		if trips := l.trips.Load() - before; saved.Load() != partitions || !basic && trips > 30 {
			t.Errorf("%d of %d partitions have saved, in %d calls", saved.Load(), partitions, trips)
		}
	})
}

func TestSchedulesWaitForTheirTurn(t *testing.T) {
	bothKinds(t, func(t *testing.T, basic bool) {
		const schedules = 600
		l := newStore().link(50 * time.Millisecond)
		l.basic = basic
		var runs, failed atomic.Int64
		c := l.open(t, simba.WithEvents(func(r observe.Record) {
			if _, ok := r.Event.(observe.NoteFailed); ok {
				failed.Add(1)
			}
		}))
		for i := range schedules {
			_, err := c.Schedule(fmt.Sprint("tenant-", i), simba.Rate(time.Hour), func(context.Context, *simba.Term) error {
				runs.Add(1)
				return nil
			}, simba.Durable())
			must(t, err)
		}
		time.Sleep(2 * time.Minute)
		if runs.Load() != schedules || failed.Load() > 0 || !basic && l.trips.Load() > 200 {
			t.Errorf("%d runs, %d failed calls, %d calls", runs.Load(), failed.Load(), l.trips.Load())
		}
	})
}

// lockMany returns locks whose checkpoints can be saved.
func lockMany(t *testing.T, c *simba.Client, n int) []*simba.Lock {
	locks := make([]*simba.Lock, n)
	together(n, func(i int) { locks[i] = lock(t, c, fmt.Sprint("name-", i)) })
	return locks
}

func TestSavesFailSoonIfTheStoreIsSilent(t *testing.T) {
	bothKinds(t, func(t *testing.T, basic bool) {
		l := newStore().link(0)
		l.basic = basic
		locks := lockMany(t, l.open(t), 500)
		for range cap(l.pool) {
			l.pool <- struct{}{}
		}
		began := time.Now()
		together(len(locks), func(i int) {
			if err := locks[i].SaveCheckpoint(t.Context(), []byte("x")); !errors.Is(err, simba.ErrUnknownOutcome) {
				t.Errorf("got %v", err)
			}
		})
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("the saves have failed after %v, want two renew intervals at most", took)
		}
		for range cap(l.pool) {
			<-l.pool
		}
	})
}

// unmigrated has the methods for extended notes, and refuses them until it is migrated.
type unmigrated struct {
	*link
	migrated atomic.Bool
}

func (u *unmigrated) refuse(x backend.NoteExchange) (before, after error) {
	if !u.migrated.Load() && (len(x.Writes) > 1 || len(x.Read) > 0) {
		before = fmt.Errorf("run simba migrate: %w", backend.ErrNoExtendedNotes)
	}
	return before, nil
}

func TestStoreBeforeAndAfterItsMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &unmigrated{link: newStore().link(time.Millisecond)}
		u.intercept = u.refuse
		c := u.open(t)
		locks := lockMany(t, c, 100)
		together(len(locks), func(i int) {
			if err := locks[i].SaveCheckpoint(t.Context(), []byte("x")); err != nil {
				t.Error(err)
			}
		})
		wantOnce(t, c, "plain", true)
		wantOnce(t, c, "plain", false)
		if _, err := c.OnceWith(t.Context(), "job", "k", simba.OnceOptions{Keep: keep}, succeed); !errors.Is(err, backend.ErrNoExtendedNotes) {
			t.Errorf("got %v", err)
		}
		// The migration comes while a plain call waits for the key, which a different process keeps.
		together(2, func(i int) {
			if i == 0 {
				time.Sleep(time.Second)
				wantOnce(t, c, "k", false)
				return
			}
			_, err := u.store.link(0).open(t).OnceWith(t.Context(), "job", "k", simba.OnceOptions{Keep: keep}, func(context.Context, *simba.Term) error {
				time.Sleep(2 * time.Second)
				u.migrated.Store(true)
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		})
		wantKept(t, c, "new", true)
	})
}
