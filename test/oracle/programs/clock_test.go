package programs_test

import (
	"math/rand/v2"
	"sync"

	"github.com/simba-go/simba/actor"
)

// A clock follows virtual time, and provides seeded random numbers. Actors draw their jitter from
// it, except in v0.5 and older.
type clock struct {
	actor.Clock
	mu     sync.Mutex
	random *rand.Rand
}

func newClock(seed uint64) *clock {
	return &clock{Clock: actor.NewGoClock(), random: rand.New(rand.NewPCG(seed, 0))}
}

func (c *clock) Random(n int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.random.Int64N(n)
}
