package fanout

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var testWindow = WindowConfig{Least: 4, Most: 64, MaxTime: time.Hour, MaxDelay: 100 * time.Millisecond, Adapts: true}

// peakOfBurst makes 1,000 calls whose time depends on the calls in flight, and returns the most of those.
func peakOfBurst(t *testing.T, w *Window, takes func(inFlight int64) time.Duration) int64 {
	var inFlight atomic.Int64
	seen := make([]int64, 1000)
	err := Run(len(seen), len(seen), func(i int) error {
		return w.Do(t.Context(), func() error {
			seen[i] = inFlight.Add(1)
			defer inFlight.Add(-1)
			time.Sleep(takes(seen[i]) + time.Duration(i)) // no two calls end at the same time
			return nil
		})
	})
	if err != nil {
		t.Error(err)
	}
	var peak int64
	for _, n := range seen {
		peak = max(peak, n)
	}
	return peak
}

func TestWindowWidensForADistantStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if peak := peakOfBurst(t, NewWindow(testWindow), func(int64) time.Duration { return time.Second }); peak != 64 {
			t.Errorf("got %d calls in flight, want 64", peak)
		}
	})
}

func TestWindowWidensForAStoreThatHasBecomeSlower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWindow(testWindow)
		_ = w.Do(t.Context(), func() error { return nil })
		if peak := peakOfBurst(t, w, func(int64) time.Duration { return time.Second }); peak != 64 {
			t.Errorf("got %d calls in flight, want 64", peak)
		}
	})
}

func TestWindowStaysNarrowForABusyStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWindow(testWindow)
		for range 100 { // prompt calls say nothing about a burst unless they fill the window
			_ = w.Do(t.Context(), func() error { time.Sleep(10 * time.Millisecond); return nil })
		}
		peak := peakOfBurst(t, w, func(n int64) time.Duration { return time.Duration(n) * 10 * time.Millisecond })
		if peak < 8 || peak > 24 {
			t.Errorf("got %d calls in flight, want 8 to 24", peak)
		}
	})
}

func TestWaitForTheWindowEndsWithTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWindow(WindowConfig{Least: 1, Most: 1})
		go w.Do(t.Context(), func() error { <-t.Context().Done(); return nil })
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := w.Do(ctx, func() error { return nil }); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want DeadlineExceeded", err)
		}
	})
}

func TestOutliersDoNotHideABusyStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := testWindow
		config.Outliers = 4
		queued := func(n int64) time.Duration { return time.Duration(n) * 10 * time.Millisecond }
		if peak := peakOfBurst(t, NewWindow(config), queued); peak > 32 {
			t.Errorf("got %d calls in flight, want at most 32", peak)
		}
	})
}
