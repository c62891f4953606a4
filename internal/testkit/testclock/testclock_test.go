package testclock

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

func TestOriginDependsOnlyOnTheNameAndTheSeed(t *testing.T) {
	first, again, other := Origin(Name("a")), Origin(Name("a")), Origin(Name("b"))
	t.Setenv(testseed.Variable, fmt.Sprint(testseed.Seed()+1))
	if seeded := Origin(Name("a")); again != first || other == first || seeded == first {
		t.Errorf("the origin is %v, then %v; %v for another test, %v with another seed", first, again, other, seeded)
	}
}

func TestClockRunsFromItsOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(t)
		time.Sleep(time.Minute)
		if got := time.Duration(c.Now()) - time.Minute; got != Origin(t) || got < earliest || got > latest {
			t.Errorf("the clock began at %v, want %v", got, Origin(t))
		}
	})
}

type drawer chan int64

func (d drawer) Receive(ctx actor.Context, msg actor.Message) {
	if _, ok := msg.(actor.Started); ok {
		d <- ctx.Random(1 << 62)
		ctx.Stop()
	}
}

func TestActorsDrawFromTheSeed(t *testing.T) {
	drawn := make(drawer, 2)
	for range 2 {
		actor.NewSystem(actor.WithClock(New(t))).Spawn("drawer", drawn)
	}
	if first, second := <-drawn, <-drawn; first != second {
		t.Errorf("two runs have drawn %d and %d", first, second)
	}
}
