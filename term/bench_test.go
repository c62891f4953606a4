package term_test

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/testkit/ratio"
	"github.com/simba-go/simba/term"
)

// BenchmarkValid compares Valid with one read of its clock.
func BenchmarkValid(b *testing.B) {
	for name, clock := range map[string]actor.Clock{"system": actor.SystemClock{}, "go": actor.NewGoClock()} {
		b.Run(name, func(b *testing.B) {
			tm := term.New("billing", "session-1", 7, term.NewDeadline(clock, clock.Now().Add(time.Hour)))
			ratio.Report(b, 10_000,
				func(n int) {
					for range n {
						if !tm.Valid() {
							b.Fatal("the term is not valid")
						}
					}
				},
				func(n int) {
					for range n {
						if clock.Now() == 0 {
							b.Fatal("the clock reads 0")
						}
					}
				})
		})
	}
}

// BenchmarkCrowdedValue compares a lookup in a work context with one in its caller's, while many other
// lookups are under way.
func BenchmarkCrowdedValue(b *testing.B) {
	clock := actor.NewGoClock()
	tm := term.New("billing", "session-1", 7, term.NewDeadline(clock, clock.Now().Add(time.Hour)))
	var caller context.Context = blockingContext{b.Context()}
	term.SetValues(tm, &caller)
	entered := make(chan struct{})
	for range 100 {
		go term.WorkContext(tm).Value(entered)
		<-entered
	}
	lookUp := func(ctx context.Context) func(int) {
		return func(n int) {
			for range n {
				ctx.Value(b)
			}
		}
	}
	ratio.Report(b, 10_000, lookUp(term.WorkContext(tm)), lookUp(caller))
}

// blockingContext holds up the lookup of a channel, and announces that on the channel.
type blockingContext struct{ context.Context }

func (c blockingContext) Value(key any) any {
	if entered, ok := key.(chan struct{}); ok {
		entered <- struct{}{}
		<-c.Done()
	}
	return c.Context.Value(key)
}
