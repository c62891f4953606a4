package backendtest

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/backend"
)

// day is the step of keys that must regain no call during a check.
const day = 24 * time.Hour

// counter sends counts to a driver or an actor. Its methods fail the check, except for try.
type counter struct {
	*suite
	driver backend.Driver
}

// openCounters returns a counter for each of two clients, or skips the check if they would not count.
func (s *suite) openCounters() (a, b counter) {
	s.Helper()
	driver := s.drivers[0]
	if store, ok := driver.(backend.Store); ok {
		scope := &cleanupScope{TB: s.TB}
		defer scope.end()
		driver = FromActor(scope, store.Behavior())
	}
	ctx, cancel := s.callContext()
	defer cancel()
	grant, err := driver.Open(ctx, longLease, "probe")
	if err != nil {
		s.Fatalf("opening a session: %v", err)
	}
	_, err = counter{s, driver}.try(backend.Count{Key: "probe", Size: 1, Step: day, Burst: 1})
	if err := driver.CloseSession(ctx, grant.Session); err != nil {
		s.Fatalf("closing a session: %v", err)
	}
	if errors.Is(err, backend.ErrNoCounts) {
		s.Skip("the store does not count; if its driver does, serve it with backend.ServeCounting")
	}
	first, second := s.open(), s.open() // an actor says only then that it counts
	first.close()
	second.close()
	return counter{s, first.driver}, counter{s, second.driver}
}

func (c counter) try(counts ...backend.Count) (results []backend.CountResult, err error) {
	ctx, cancel := c.callContext()
	defer cancel()
	switch driver := c.driver.(type) {
	case *actorDriver:
		results, err = driver.count(ctx, counts)
	case backend.CountingStore:
		results, err = driver.Count(ctx, counts)
	default:
		err = backend.ErrNoCounts
	}
	if err == nil && len(results) != len(counts) {
		err = fmt.Errorf("got %d results for %d counts", len(results), len(counts))
	}
	return results, err
}

func (c counter) count(counts ...backend.Count) []backend.CountResult {
	c.Helper()
	results, err := c.try(counts...)
	if err != nil {
		c.Fatalf("Count(%s): %v", short(counts), err)
	}
	return results
}

func (c counter) expect(count backend.Count, counted, used int64) backend.CountResult {
	c.Helper()
	got := c.count(count)[0]
	if got.Counted != counted || got.Used != used {
		c.Fatalf("Count(%+v) returned %+v, want %d counted and %d used", count, got, counted, used)
	}
	return got
}

// daily returns a count for a key that regains one call a day.
func daily(key string, calls, burst int64) backend.Count {
	return backend.Count{Key: key, Calls: calls, Size: 1, Step: day, Burst: burst}
}

// Random counts have the results of [backend.Count.Apply].
func countsFollowTheRule(s *suite) {
	a, b := s.openCounters()
	choose := func(values ...int64) int64 { return values[s.random.IntN(len(values))] }
	keys := []string{"A", "a", "a 1", "a:b.c_d-e 2", strings.Repeat("k", backend.MaxCountKey)}
	want, began := make(map[string]backend.Tally), time.Now()
	for round := range 150 {
		var counts []backend.Count
		for _, key := range keys {
			c := backend.Count{
				Key: key, Calls: choose(0, 1, 1, 2, 6, 12, -1, -3, -backend.MaxCount), Size: choose(1, 1, 2, 3),
				Step: time.Duration(choose(1, 1, 2)) * day, Burst: choose(1, 5, 10, 20), Within: time.Duration(choose(0, 0, 3, 9)) * day / 2,
			}
			if c.Calls < 0 && s.random.IntN(2) == 0 {
				c.Burst = backend.MaxCount
			}
			if s.random.IntN(3) > 0 || key == "a" {
				counts = append(counts, c)
			}
		}
		for i, got := range []counter{a, b}[round%2].count(counts...) {
			c := counts[i]
			r := c.Apply(want[c.Key])
			slack := time.Since(began) + time.Second
			if got.Counted != r.Counted || got.Used != r.Used || got.Elapsed < 0 || got.Elapsed > slack ||
				(got.Left-r.Left).Abs() > slack || got.Used == 0 && got.Tally != (backend.Tally{}) {
				s.Fatalf("Count(%+v) after %+v returned %+v, want %+v", c, want[c.Key], got, r)
			}
			want[c.Key] = r.Tally
		}
	}
}

// A key regains its calls by the step of each count, and is forgotten in the end.
func callsAreRegained(s *suite) {
	a, b := s.openCounters()
	const step = 50 * time.Millisecond
	began, passed := time.Now(), time.Duration(0)
	a.expect(daily("raised", 1000, 1000), 1000, 1000)
	a.expect(backend.Count{Key: "lowered", Calls: 3, Size: 1, Step: step, Burst: 3}, 3, 3)
	s.waitFor("both keys have regained calls", func() bool {
		if s.store.Advance != nil {
			s.store.Advance(step / 2)
			passed += step / 2
		}
		got := b.count(daily("lowered", 0, 3), backend.Count{Key: "raised", Size: 1, Step: step, Burst: 1000})
		if s.store.Advance == nil {
			passed = time.Since(began) + step/5 // a server's clock may be coarse
		}
		regained := time.Duration(1000-got[1].Used)*step + got[1].Elapsed
		if regained > passed || got[1].Elapsed >= step || got[0].Used != 3 && passed < 3*step {
			s.Fatalf("after at most %v with a step of %v, the keys have %+v", passed, step, got)
		}
		return got[0].Used == 0 && got[1].Used <= 997
	})
	a.expect(daily("raised", 0, 1000), 0, 1000) // reads have written nothing
}

// The smallest step and the largest numbers neither overflow nor lose precision.
func extremeCountsWork(s *suite) {
	a, _ := s.openCounters()
	const years = 2 * 366 * day
	a.expect(backend.Count{Key: "fast", Calls: backend.MaxCount, Size: 1, Step: 1, Burst: backend.MaxCount - 1}, backend.MaxCount-1, backend.MaxCount-1)
	a.expect(backend.Count{Key: "fast", Calls: 1, Size: 1, Step: years, Burst: 1}, 0, backend.MaxCount-1)
	a.expect(backend.Count{Key: "fast", Calls: -1, Size: 1, Step: years, Burst: backend.MaxCount}, -1, backend.MaxCount-2)
	if got := a.expect(backend.Count{Key: "slow", Calls: 3, Size: 1, Step: years, Burst: 1, Within: years}, 2, 2); (got.Left - 2*years).Abs() > time.Second {
		s.Fatalf("two steps of %v leave %v", years, got.Left)
	}
}

// Clients that count the same keys at the same time get each call once.
func countsAreAtomic(s *suite) {
	a, b := s.openCounters()
	const workers, rounds, burst = 8, 10, 50
	var counted [3]atomic.Int64
	s.parallel(workers, func(worker int) error {
		for range rounds {
			results, err := []counter{a, b}[worker%2].try(daily("a", 1, burst), daily("b", 3, burst), daily("c", 1, 1))
			if err != nil {
				return err
			}
			for i, r := range results {
				counted[i].Add(r.Counted)
			}
		}
		return nil
	})
	if x, y, z := counted[0].Load(), counted[1].Load(), counted[2].Load(); x != burst || y != burst || z != 1 {
		s.Fatalf("the keys have counted %d, %d and %d calls, want %d, %d and 1", x, y, z, burst, burst)
	}
}

// The largest batch is counted, outlasts a sweep, and is listed.
func talliesAreListed(s *suite) {
	a, b := s.openCounters()
	var counts []backend.Count
	for i := range backend.MaxBatch {
		counts = append(counts, daily(fmt.Sprintf("key %04d", i), int64(1+i%7), 10))
	}
	a.count(counts...)
	a.expect(daily("more", 2, 2), 2, 2)
	a.expect(daily("reset", 2, 2), 2, 2)
	a.expect(daily("reset", -backend.MaxCount, backend.MaxCount), -2, 0)
	s.open().sweep()
	for i, got := range b.count(counts...) {
		if c := counts[i]; got.Used != min(2*c.Calls, 10) {
			s.Fatalf("the second Count(%+v) returned %+v", c, got)
		}
	}
	store, ok := b.driver.(backend.CountingStore)
	if !ok { // an actor has no list
		return
	}
	listed := make(map[string]backend.Tally)
	for cursor, isFirst := "", true; cursor != "" || isFirst; isFirst = false {
		ctx, cancel := s.callContext()
		page, err := store.ListTallies(ctx, cursor)
		cancel()
		if err != nil {
			s.Fatalf("ListTallies(%q): %v", cursor, err)
		}
		maps.Copy(listed, page.Tallies)
		cursor = page.Next
	}
	if t := listed["more"]; len(listed) != len(counts)+1 || t.Used != 2 || t.Elapsed < 0 || (t.Elapsed+t.Left-2*day).Abs() > time.Second {
		s.Fatalf("the list has %d keys, and %+v for two calls; want %d keys", len(listed), t, len(counts)+1)
	}
}

func countsSurviveARestart(s *suite) {
	if s.store.Reopen == nil {
		s.Skip("the store cannot be reopened")
	}
	a, _ := s.openCounters()
	a.expect(daily("quota", 3, 3), 3, 3)
	s.drivers = []backend.Driver{s.store.Reopen(s)}
	a, _ = s.openCounters()
	a.expect(daily("quota", 1, 3), 0, 3)
}

func clockThatIsSetBackBlocksNoKey(s *suite) {
	if s.store.SetBack == nil || s.store.Advance == nil {
		s.Skip("the store's clock cannot be set")
	}
	a, _ := s.openCounters()
	count := backend.Count{Key: "key", Calls: 1, Size: 1, Step: time.Second, Burst: 1}
	a.expect(count, 1, 1)
	s.store.SetBack(time.Hour)
	a.count(count)
	s.store.Advance(time.Second)
	a.expect(count, 1, 1)
}
