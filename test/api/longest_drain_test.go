package api_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// Close visits its resources in no fixed order, so the one with the longest Drain is one of many.
func TestCloseWaitsForTheLongestOfSeveralDrains(t *testing.T) {
	const resources, longest = 30, time.Hour
	for _, place := range []int{0, resources / 2, resources - 1} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			c := env.openDirectly()
			cancelled := make([]time.Time, resources)
			drains := make([]time.Duration, resources)
			for i := range resources {
				drains[i] = time.Duration(1+i) * time.Minute
				if i == place {
					drains[i] = longest
				}
				run := func(ctx context.Context, _ *simba.Term) error {
					<-ctx.Done()
					cancelled[i] = time.Now()
					return ctx.Err()
				}
				name := fmt.Sprint("job-", i)
				if i%2 == 0 {
					must(c.Schedule(name, simba.Every(24*time.Hour), run, simba.Drain(drains[i])))
				} else {
					go onceWithDrain(drains[i])(context.Background(), c, name, run)
				}
			}
			time.Sleep(time.Second)

			began := time.Now()
			if err := c.Close(t.Context()); err != nil || time.Since(began) != longest {
				t.Fatalf("Close returned %v after %v, want nil after %v", err, time.Since(began), longest)
			}
			for i, at := range cancelled {
				if got := at.Sub(began); got != drains[i] {
					t.Errorf("function %d was cancelled after %v, want its Drain of %v", i, got, drains[i])
				}
			}
		})
	}
}

// After SIGTERM, a program calls Stop with a context that is already cancelled.
func TestStopOfASetWaitsForTheLongestOfSeveralDrains(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		runs := newSetRuns()
		p := env.startSet(
			runs.entry("", "a", everyMinute, 24*time.Hour, simba.Drain(time.Minute)),
			runs.entry("", "b", everyMinute, 24*time.Hour, simba.Drain(time.Hour)),
			runs.entry("", "c", everyMinute, 24*time.Hour, simba.Drain(time.Minute)),
		)
		time.Sleep(2 * time.Minute)

		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		began := time.Now()
		if err := p.set.Stop(cancelled); err != nil || time.Since(began) != time.Hour {
			t.Errorf("Stop returned %v after %v, want nil after 1h", err, time.Since(began))
		}
	})
}
