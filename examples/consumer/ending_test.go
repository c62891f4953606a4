package main

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

func TestTimeForAFlushDuringClose(t *testing.T) {
	afterSignal, sigterm := context.WithCancel(context.Background())
	sigterm()
	for _, takes := range []time.Duration{time.Second, 4 * time.Second, 9 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var saved atomic.Bool
			flush := func(ctx context.Context, _ int, term *simba.Term) error {
				<-ctx.Done()
				time.Sleep(takes)
				saved.Store(term.SaveCheckpoint(term.Context(), []byte("1")) == nil)
				return ctx.Err()
			}
			cluster := simbatest.New(t)
			a, b := cluster.Start("a"), cluster.Start("b")
			for _, p := range []*simbatest.Process{a, b} {
				if _, err := shareOrders(p.Client, time.Second, flush); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Minute)
			saved.Store(false)
			a.Close(afterSignal)
			if !saved.Load() {
				t.Errorf("a flush of %v was not saved before the exit", takes)
			}
		})
	}
}
