package term_test

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/term"
)

// tickingClock advances with every reading, so that deadlines pass between any two steps of readers
// and extensions. At every eighth reading it yields the processor before it returns, so that other
// goroutines act on later readings first.
type tickingClock struct{ now atomic.Int64 }

func (c *tickingClock) Now() actor.Instant {
	now := c.now.Add(1)
	if now%8 == 0 {
		runtime.Gosched()
	}
	return actor.Instant(now)
}

// racingClocks returns the clocks for the race tests.
func racingClocks() map[string]func() actor.Clock {
	return map[string]func() actor.Clock{
		"ticking clock": func() actor.Clock { return &tickingClock{} },
		"system clock":  func() actor.Clock { return actor.SystemClock{} },
	}
}

// readings returns how long n readings of clock take, as measured by that clock.
func readings(clock actor.Clock, n int) time.Duration {
	least := time.Hour
	for range 100 {
		first := clock.Now()
		least = min(least, clock.Now().Sub(first))
	}
	return time.Duration(n) * max(1, least)
}

// timeLimit returns a function that returns true after 20 seconds. It stops loops that would run
// for ever if the code is broken.
func timeLimit() func() bool {
	start := time.Now()
	return func() bool { return time.Since(start) > 20*time.Second }
}

// race calls valid from several goroutines while change runs. valid returns true at first, and must
// return false when change has returned. The test fails if a call of valid returns true that began
// after another one had returned false.
func race(t *testing.T, valid func() bool, change func()) {
	t.Helper()
	var seenFalse, over atomic.Bool
	var ready, reading sync.WaitGroup
	const readers = 4
	ready.Add(readers)
	for range readers {
		reading.Go(func() {
			if !valid() {
				t.Error("valid returns false at first")
			}
			ready.Done()
			for last := 0; last < 8; {
				if over.Load() {
					last++ // a few more readings after change has returned
				}
				for range 16 {
					after := seenFalse.Load()
					if !valid() {
						seenFalse.Store(true)
					} else if after {
						t.Error("valid returned true after it had returned false")
					}
				}
				runtime.Gosched() // there may be more readers than processors
			}
		})
	}
	ready.Wait()
	change()
	over.Store(true)
	reading.Wait()
	if !seenFalse.Load() {
		t.Fatal("valid still returns true after change has returned")
	}
}

// A deadline passes while it is extended and read concurrently.
func TestDeadlineIsLinearizable(t *testing.T) {
	random := testseed.New(t.Name())
	for name, newClock := range racingClocks() {
		t.Run(name, func(t *testing.T) {
			most := int64(readings(newClock(), 12))
			for range 500 {
				clock := newClock()
				d := term.NewDeadline(clock, clock.Now().Add(time.Hour))
				race(t, func() bool { return !d.Passed() }, func() {
					for late, giveUp := 0, timeLimit(); late < 20 && !giveUp(); {
						if !d.Extend(clock.Now().Add(time.Duration(random.Int64N(most)))) {
							late++ // further extensions must fail as well
						}
						if random.IntN(4) == 0 {
							runtime.Gosched()
						}
					}
				})
			}
		})
	}
}

// A term ends, is capped, or loses its session while its deadline is extended and it is read
// concurrently.
func TestValidityIsLinearizable(t *testing.T) {
	ends := map[string]func(tm *term.Term, d *term.Deadline, soon actor.Instant){
		"ended":            func(tm *term.Term, _ *term.Deadline, _ actor.Instant) { term.End(tm, term.TakenOver) },
		"limited":          func(tm *term.Term, _ *term.Deadline, soon actor.Instant) { term.CapDeadline(tm, soon) },
		"marked as passed": func(_ *term.Term, d *term.Deadline, _ actor.Instant) { d.MarkPassed() },
	}
	for name, newClock := range racingClocks() {
		for how, end := range ends {
			t.Run(name+"/"+how, func(t *testing.T) {
				few := readings(newClock(), 12)
				for range 200 {
					clock := newClock()
					d := term.NewDeadline(clock, clock.Now().Add(time.Hour))
					tm := term.New("billing", "session-1", 7, d)
					race(t, tm.Valid, func() {
						for i := range 20 {
							d.Extend(clock.Now().Add(time.Hour))
							if i == 10 {
								end(tm, d, clock.Now().Add(few))
							}
							runtime.Gosched()
						}
						for giveUp := timeLimit(); tm.Valid() && !giveUp(); { // the cap may not have passed yet
						}
					})
				}
			})
		}
	}
}
