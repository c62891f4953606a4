package room

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend/internal/lifetime"
)

func TestLongSweepOutlastsItsCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Maker
		var steps atomic.Int64
		life := lifetime.New()
		defer life.End()
		step := func(context.Context) (bool, error) {
			time.Sleep(time.Second)
			return steps.Add(1) < 10, nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := m.Make(ctx, life, step); err != ErrUnfinished || ctx.Err() != nil {
			t.Errorf("got %v, and the context has the error %v", err, ctx.Err())
		}
		if err := m.Make(t.Context(), life, step); err != nil || steps.Load() != 10 {
			t.Errorf("the second call returned %v after %d steps, want the end of the first sweep", err, steps.Load())
		}
	})
}

func TestFailedSweepIsReportedAndRepeatedAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Maker
		life, failure, steps := lifetime.New(), errors.New("forbidden"), 0
		defer life.End()
		step := func(context.Context) (bool, error) { steps++; return true, failure }
		for _, want := range []int{1, 1, 2} {
			if err := m.Make(t.Context(), life, step); !errors.Is(err, failure) || steps != want {
				t.Errorf("got %v after %d steps, want %d", err, steps, want)
			}
			time.Sleep(pause / 2)
		}
	})
}
