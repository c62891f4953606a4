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
	afterSignal := func(client *simba.Client) {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		client.Close(ctx)
	}
	for name, c := range map[string]struct {
		close func(*simba.Client)
		flush time.Duration
		saves bool
	}{
		"a cancelled context, a short flush": {afterSignal, 2900 * time.Millisecond, true},
		"a cancelled context":                {afterSignal, 4 * time.Second, false},
		"the recipe":                         {closeClient, 9 * time.Second, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var saved atomic.Bool
			flush := func(ctx context.Context, _ int, term *simba.Term) error {
				<-ctx.Done()
				time.Sleep(c.flush)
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
			c.close(a.Client)
			if got := saved.Load(); got != c.saves {
				t.Errorf("%s: saved before the exit: %v, want %v", name, got, c.saves)
			}
		})
	}
}
