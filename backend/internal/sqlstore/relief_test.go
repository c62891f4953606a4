package sqlstore

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestReliefIsPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Relief
		sweeps := 0
		var sweep func(context.Context) (bool, error)
		sweep = func(ctx context.Context) (bool, error) {
			sweeps++
			r.Sweep(ctx, sweep) // it has failed for lack of space
			return false, nil
		}
		for range 4 {
			r.Sweep(t.Context(), sweep)
			time.Sleep(reliefPause / 2)
		}
		if sweeps != 2 {
			t.Errorf("got %d sweeps in two pauses, want 2", sweeps)
		}
	})
}
