package term_test

import (
	"math"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/term"
)

func checkDeadline(t *testing.T, d *term.Deadline, want time.Duration) {
	t.Helper()
	if got, passed := d.Remaining(), d.Passed(); got != want || passed != (want == 0) {
		t.Errorf("%v remain, passed: %t; want %v", got, passed, want)
	}
}

func TestDeadlinePassesWhenItsInstantIsReached(t *testing.T) {
	clock := &manualClock{}
	d := term.NewDeadline(clock, 100)
	checkDeadline(t, d, 100)
	clock.advance(99)
	checkDeadline(t, d, 1)
	clock.advance(1)
	checkDeadline(t, d, 0)
}

func TestPassedDeadlineStaysPassed(t *testing.T) {
	clock := &manualClock{}
	d := term.NewDeadline(clock, 100)
	clock.advance(100)
	checkDeadline(t, d, 0)
	clock.advance(-50) // even if the clock goes backwards
	checkDeadline(t, d, 0)
	if d.Extend(1000) {
		t.Error("the deadline was extended")
	}
	checkDeadline(t, d, 0)
	if at, open := d.At(); open {
		t.Errorf("At: %d, open", at)
	}
}

func TestLastDeadlineOutlastsTheTerm(t *testing.T) {
	clock := &manualClock{}
	d := term.NewDeadline(clock, 100)
	own := term.New("report", "session", 1, d)
	if at := term.LastDeadline(own); at != 100 {
		t.Errorf("got %d, want 100", at)
	}
	d.Extend(200)
	clock.advance(500)
	d.Extend(1000) // too late
	if at := term.LastDeadline(own); at != 200 {
		t.Errorf("got %d, want 200", at)
	}
}

func TestExtendMovesADeadlineBothWays(t *testing.T) {
	clock := &manualClock{}
	d := term.NewDeadline(clock, 100)
	for _, at := range []actor.Instant{200, 50, 300, 300, actor.MaxInstant, 1} {
		if !d.Extend(at) {
			t.Fatalf("Extend(%d) failed", at)
		}
		if got, open := d.At(); got != at || !open {
			t.Errorf("At: %d, open: %t; want %d", got, open, at)
		}
		checkDeadline(t, d, time.Duration(at))
	}
	// The new deadline counts, even if no time is left.
	if !d.Extend(0) {
		t.Error("Extend to now failed")
	}
	checkDeadline(t, d, 0)
}

// A deadline cannot be extended once it has passed, even if no reader has noticed.
func TestExtendAfterTheDeadlineFails(t *testing.T) {
	clock := &manualClock{}
	d := term.NewDeadline(clock, 100)
	clock.advance(100)
	if at, open := d.At(); at != 100 || !open {
		t.Errorf("At: %d, open: %t; want 100 until a reader has noticed", at, open)
	}
	if d.Extend(1000) {
		t.Error("the deadline was extended")
	}
	clock.advance(-50)
	checkDeadline(t, d, 0)
}

func TestLatchEndsADeadlineAtOnce(t *testing.T) {
	clock := &manualClock{}
	d := term.NewDeadline(clock, 100)
	clock.advance(50)
	d.MarkPassed()
	if _, open := d.At(); open || d.Extend(1000) {
		t.Error("the deadline is still open")
	}
	clock.advance(-50)
	checkDeadline(t, d, 0)
}

func TestDeadlineAtTheEndsOfTime(t *testing.T) {
	clock := &manualClock{}
	never := term.NewDeadline(clock, actor.MaxInstant)
	checkDeadline(t, never, math.MaxInt64)
	clock.now.Store(math.MinInt64 + 1)
	checkDeadline(t, never, math.MaxInt64)
	always := term.NewDeadline(clock, actor.MinInstant)
	checkDeadline(t, always, 0)
	if always.Extend(100) {
		t.Error("the deadline was extended")
	}
	d := term.NewDeadline(clock, 0)
	if !d.Extend(actor.MinInstant) {
		t.Error("the deadline was not moved")
	}
	checkDeadline(t, d, 0)
}

// hookClock calls onRead once, at its next reading. Deadline reads its clock between the load and
// the compare-and-swap of its word, so onRead takes the place of a concurrent call.
type hookClock struct {
	now    actor.Instant
	onRead func()
}

func (m *hookClock) Now() actor.Instant {
	now := m.now
	if f := m.onRead; f != nil {
		m.onRead = nil
		f()
	}
	return now
}

func TestExtendFailsAfterAConcurrentLatch(t *testing.T) {
	clock := &hookClock{now: 99}
	d := term.NewDeadline(clock, 100)
	clock.onRead = func() {
		clock.now = 100
		if !d.Passed() {
			t.Error("the deadline has not passed at its own instant")
		}
		clock.now = 99
	}
	if d.Extend(1000) {
		t.Error("the deadline was extended after a reader had seen it passed")
	}
	checkDeadline(t, d, 0)

	d = term.NewDeadline(clock, 100)
	clock.onRead = d.MarkPassed
	if d.Extend(1000) {
		t.Error("the deadline was extended after it was marked as passed")
	}
	checkDeadline(t, d, 0)
}

func TestReadDuringAnExtensionIsRepeated(t *testing.T) {
	clock := &hookClock{now: 50}
	d := term.NewDeadline(clock, 100)
	clock.now = 150
	clock.onRead = func() {
		clock.now = 99
		if !d.Extend(1000) {
			t.Error("the deadline was not extended in time")
		}
		clock.now = 150
	}
	checkDeadline(t, d, 850)
}

func TestExtendDuringAnotherIsRepeated(t *testing.T) {
	clock := &hookClock{now: 150}
	d := term.NewDeadline(clock, 100)
	clock.onRead = func() {
		clock.now = 99
		if !d.Extend(200) {
			t.Error("the first extension was not in time")
		}
		clock.now = 150
	}
	if !d.Extend(1000) {
		t.Error("the second extension was not in time, although the first one had moved the deadline")
	}
	checkDeadline(t, d, 850)
}
