package pollwatch

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
)

// The session queues for a name that is in the set already. Only that name is polled often, and its
// handover is confirmed once. A lease that the session has acquired without waiting is not.
func TestWaitInAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := Lease{Session: "other", Remaining: time.Hour, Token: 1}
		s := &fakeStore{leases: map[string]Lease{"wanted": other, "idle": other}}
		reads, queued := make(map[string]int), make(chan []string)
		var confirmed []backend.Lease
		takeReads := func() map[string]int {
			s.mu.Lock()
			defer s.mu.Unlock()
			taken := reads
			reads = make(map[string]int)
			return taken
		}
		set, reported, stop := startWatch(t, Source{
			Interval: time.Second, MinInterval: time.Millisecond, Queued: queued,
			Read: func(ctx context.Context, names []string) ([]Lease, error) {
				s.mu.Lock()
				for _, name := range names {
					reads[name]++
				}
				if l := s.leases["wanted"]; l.Place > 0 { // its owners change quickly, so it is always new
					l.Token++
					s.leases["wanted"] = l
				}
				s.mu.Unlock()
				return s.read(ctx, names)
			},
			Confirm: func(_ context.Context, _ string, leases []backend.Lease) bool {
				confirmed = append(confirmed, leases...)
				return true
			},
		}, "wanted", "idle")
		defer stop()
		set.SetSession("own")
		expect(t, "at the start", reported())
		takeReads()

		other.Place = 1
		s.set("wanted", other)
		queued <- []string{"wanted"}
		time.Sleep(100 * time.Millisecond)
		expect(t, "while it waits", reported())
		if reads := takeReads(); reads["wanted"] != 100 || reads["idle"] != 0 {
			t.Errorf("the names were read %v times in 100 ms", reads)
		}
		for _, name := range []string{"wanted", "idle"} {
			s.set(name, Lease{Session: "own", Remaining: time.Hour, Token: 2})
		}
		time.Sleep(time.Millisecond)
		expect(t, "after the handover", reported(), "wanted")
		takeReads()
		time.Sleep(3 * time.Second)
		expect(t, "later", reported(), "idle")
		want := []backend.Lease{{Name: "wanted", Token: 2}}
		if reads := takeReads(); !slices.Equal(confirmed, want) || reads["wanted"] != 3 {
			t.Errorf("confirmed %v, and read the names %v times in 3 s", confirmed, reads)
		}
	})
}

// A store whose tokens are ahead of its clock reports each lease as new.
func TestStandbySlowsDownIfTheStoreKnowsNoAge(t *testing.T) {
	readsInAMinute := func(knowsAge bool) (late, afterHandover int64) {
		synctest.Test(t, func(t *testing.T) {
			var reads, token, granted atomic.Int64
			grant := func() {
				token.Add(1)
				granted.Store(time.Now().UnixNano())
			}
			grant()
			_, _, stop := startWatch(t, Source{
				Interval: DefaultInterval, MinInterval: time.Millisecond,
				Read: func(context.Context, []string) ([]Lease, error) {
					reads.Add(1)
					l := Lease{Name: "a", Session: "other", Remaining: time.Hour, Token: uint64(token.Load()), Place: 1}
					if knowsAge {
						l.HeldFor = time.Since(time.Unix(0, granted.Load()))
					}
					return []Lease{l}, nil
				},
			}, "a")
			defer stop()
			count := func() int64 {
				before := reads.Load()
				time.Sleep(time.Minute)
				return reads.Load() - before
			}
			time.Sleep(10 * time.Minute)
			late = count()
			grant()
			afterHandover = count()
		})
		return late, afterHandover
	}
	usualLate, usualAfter := readsInAMinute(true)
	late, after := readsInAMinute(false)
	if late > usualLate+1 || after < usualAfter*9/10 || after > usualAfter*11/10 {
		t.Errorf("got %d reads a minute, and %d after a handover; want about %d and %d", late, after, usualLate, usualAfter)
	}
}

// A source with notifications has no Interval. It is polled only while the session has a place in a queue.
func TestPlaceInAQueueIsPolledWithoutAnInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStore{leases: map[string]Lease{"a": {Session: "other", Remaining: time.Hour, Token: 1, Place: 1}}}
		const interval = 50 * time.Millisecond
		_, reported, stop := startWatch(t, Source{Read: s.read, MinInterval: interval}, "a")
		defer stop()
		reads := func() int {
			synctest.Wait()
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.reads
		}

		time.Sleep(10 * interval)
		expect(t, "while it is held", reported())
		if got := reads(); got != 11 {
			t.Errorf("%d reads in ten intervals, want 11", got)
		}

		s.set("a", Lease{})
		time.Sleep(interval)
		expect(t, "after the release", reported(), "a")

		before := reads()
		time.Sleep(time.Minute)
		if got := reads() - before; got != 0 {
			t.Errorf("%d reads after the wait has ended, want 0", got)
		}
	})
}
