package task

import (
	"context"
	"testing"
)

func TestCallIsRecognizedByItsOwnTrackerOnly(t *testing.T) {
	trackers := make([]*CallerTracker, 20)
	for i := range trackers {
		trackers[i] = NewCallerTracker()
		trackers[i].calls.Add(1) // as if a different goroutine ran a call
	}
	var deep func(frames int, f func())
	deep = func(frames int, f func()) {
		if frames == 0 {
			f()
		} else {
			deep(frames-1, f)
		}
	}
	for i, outer := range trackers {
		inner := trackers[(i+7)%len(trackers)]
		outer.Call(t.Context(), func(context.Context) error {
			return inner.Call(t.Context(), func(context.Context) error {
				deep(20*i, func() {
					for j, c := range trackers {
						if got := c.InCallback(t.Context()); got != (c == outer || c == inner) {
							t.Errorf("inside of tracker %d, tracker %d says %t", i, j, got)
						}
					}
				})
				return nil
			})
		})
	}
}
