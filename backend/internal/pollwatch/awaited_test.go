package pollwatch

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
)

var (
	polledSource = Source{Interval: DefaultInterval, MinInterval: 2 * time.Millisecond}
	heldByOther  = Lease{Session: "other", Remaining: time.Hour, Token: 1}
)

// awaitingWatch is a watch of held names, all of which have just become awaited.
type awaitingWatch struct {
	store            *fakeStore
	set              *backend.NameSet
	reported         func() []string
	polls, namesRead atomic.Int64 // since then
}

// awaitAll starts such a watch for the names "0", "1" and so on. Each poll takes the time took.
func awaitAll(t *testing.T, source Source, count int, took time.Duration) *awaitingWatch {
	w := &awaitingWatch{store: &fakeStore{leases: make(map[string]Lease)}}
	var names []string
	for i := range count {
		names = append(names, fmt.Sprint(i))
		w.store.set(names[i], heldByOther)
	}
	source.Read = func(ctx context.Context, names []string) ([]Lease, error) {
		w.polls.Add(1)
		w.namesRead.Add(int64(len(names)))
		time.Sleep(took)
		return w.store.read(ctx, names)
	}
	var stop func() error
	w.set, w.reported, stop = startWatch(t, source, names...)
	t.Cleanup(func() { stop() })
	w.set.SetSession("own")
	time.Sleep(2 * took)
	w.reported()
	w.polls.Store(0)
	w.namesRead.Store(0)
	w.set.Await(names...)
	return w
}

func TestAwaitedReleaseIsNoticedWithinHalfOfTheWait(t *testing.T) {
	for _, wait := range []time.Duration{5, 20, 50, 130, 600} {
		wait *= time.Millisecond
		synctest.Test(t, func(t *testing.T) {
			w := awaitAll(t, polledSource, 3, 0)
			time.Sleep(wait)
			w.store.set("1", Lease{Token: 1})
			time.Sleep(wait / 2)
			expect(t, fmt.Sprint("after a wait of ", wait), w.reported(), "1")
		})
	}
}

func TestLongWaitReturnsToTheRegularPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := awaitAll(t, polledSource, 3, 0)
		time.Sleep(2*time.Second + time.Millisecond)
		if polls := w.polls.Swap(0); polls > 16+4 {
			t.Errorf("%d polls in the first two seconds", polls)
		}
		time.Sleep(time.Minute)
		if polls := w.polls.Load(); polls != int64(time.Minute/DefaultInterval) {
			t.Errorf("%d polls in the next minute", polls)
		}
	})
}

func TestAwaitedNameNeedsNoPollsAfterItsWait(t *testing.T) {
	for name, end := range map[string]func(*awaitingWatch){
		"released":         func(w *awaitingWatch) { w.store.set("0", Lease{Token: 1}) },
		"taken by another": func(w *awaitingWatch) { w.store.set("0", Lease{Session: "next", Remaining: time.Hour, Token: 2}) },
		"taken by its own": func(w *awaitingWatch) { w.store.set("0", Lease{Session: "own", Remaining: time.Hour, Token: 2}) },
		"held for long": func(w *awaitingWatch) {
			old := heldByOther
			old.HeldFor = 2 * time.Second
			w.store.set("0", old)
		},
		"no longer in set": func(w *awaitingWatch) { w.set.Update([]string{"other"}, []string{"0"}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := awaitAll(t, polledSource, 1, 0)
			time.Sleep(10 * time.Millisecond)
			end(w)
			time.Sleep(10 * time.Millisecond)
			w.polls.Store(0)
			time.Sleep(400 * time.Millisecond)
			if polls := w.polls.Load(); polls > 0 {
				t.Errorf("%s: %d further polls", name, polls)
			}
		})
	}
}

func TestOtherSourcesIgnoreAwaitedNames(t *testing.T) {
	for name, source := range map[string]Source{
		"with notifications": {MinInterval: time.Millisecond},
		"with costly reads":  {Interval: DefaultInterval},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := awaitAll(t, source, 3, 0)
			time.Sleep(DefaultInterval - time.Millisecond)
			if polls := w.polls.Load(); polls > 0 {
				t.Errorf("%s: %d polls", name, polls)
			}
		})
	}
}

func TestSurgeOfAwaitedNamesCostsLessThanTheRegularPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const names, regularPolls = 10_000, 4
		w := awaitAll(t, polledSource, names, 0)
		time.Sleep(regularPolls*DefaultInterval + time.Millisecond)
		if further := w.namesRead.Load() - regularPolls*names; further < 0 || further > names {
			t.Errorf("%d further names were read", further)
		}
	})
}

func TestSlowStoreRestsBetweenPollsOfAwaitedNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const took, waits = 20 * time.Millisecond, 400
		w := awaitAll(t, polledSource, 1, took)
		for range waits {
			w.set.Await("0")
			time.Sleep(5 * time.Millisecond)
		}
		most := int64(waits * 5 * time.Millisecond / (2 * took))
		if polls := w.polls.Load(); polls < most/2 || polls > most+5 {
			t.Errorf("%d polls, want about %d", polls, most)
		}
	})
}
