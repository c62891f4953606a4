package api_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/client/access"
)

func TestSimultaneousTriesShareOneRefusal(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		must(env.start().Lock(t.Context(), "n"))
		p := env.start()
		p.store.inject(delayReply(10*time.Millisecond), opAcquire)
		var calls sync.WaitGroup
		for range 20 {
			calls.Go(func() {
				if _, err := p.TryLock(t.Context(), "n"); !errors.As(err, new(*simba.HeldError)) {
					t.Errorf("got %v, want the holder", err)
				}
			})
		}
		if calls.Wait(); p.store.count(opAcquire) > 2 {
			t.Errorf("20 tries have made %d attempts", p.store.count(opAcquire))
		}
	})
}

// A program may export the metrics of one client in two ways.
func TestEachObserverLearnsOfAWait(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		var waits [3]atomic.Int32
		for i := range waits {
			access.Of(p.Client).ObserveWaits(func(access.Wait) { waits[i].Add(1) })
		}
		must(p.Lock(context.Background(), "n"))
		for i := range waits {
			if got := waits[i].Load(); got != 1 {
				t.Errorf("observer %d has learned of %d waits, want 1", i, got)
			}
		}
	})
}
