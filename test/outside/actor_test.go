package outside

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/sim"
)

func Example_ownActors() {
	world := sim.NewWorld(sim.Random(1))
	world.NewNet().Faults.Delay = sim.Pareto(time.Millisecond, 1.5)
	receiver := world.NewNode("a", 0, 1).Spawn("receiver", actor.BehaviorFunc(func(_ actor.Context, m actor.Message) {
		if n, ok := m.(int); ok {
			fmt.Print(n, " ")
		}
	}))
	world.NewNode("b", 0, 1).Spawn("sender", actor.BehaviorFunc(func(ctx actor.Context, _ actor.Message) {
		for n := range 5 { // its only message is actor.Started
			ctx.Send(receiver, n)
		}
	}))
	world.RunFor(time.Minute)
	// Output: 1 2 0 4 3
}
