package stall

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestEventsShareASearchAfterItsPause(t *testing.T) {
	for search, pause := range map[time.Duration]time.Duration{
		2 * time.Millisecond: 18 * time.Millisecond,
		time.Second:          100 * time.Millisecond,
	} {
		synctest.Test(t, func(t *testing.T) {
			var b batch[int]
			var calls []string
			began := time.Now()
			handle := func(events []int) time.Duration {
				calls = append(calls, fmt.Sprint(events, time.Since(began)))
				return search
			}
			time.AfterFunc(time.Millisecond, func() {
				b.Add(2, handle)
				b.Add(3, handle)
			})
			b.Add(1, handle)
			b.Add(4, handle)
			if want := []string{"[1] 0s", fmt.Sprint("[2 3] ", pause), fmt.Sprint("[4] ", 2*pause)}; !slices.Equal(calls, want) {
				t.Errorf("got %q, want %q", calls, want)
			}
		})
	}
}

func TestBatchContinuesAfterAPanic(t *testing.T) {
	var b batch[int]
	func() {
		defer func() { _ = recover() }()
		b.Add(1, func([]int) time.Duration { panic("a bug") })
	}()
	var handled []int
	b.Add(2, func(events []int) time.Duration {
		handled = events
		return 0
	})
	if !slices.Equal(handled, []int{2}) {
		t.Errorf("got %v, want the second event", handled)
	}
}
