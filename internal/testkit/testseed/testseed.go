// Package testseed derives the random numbers of all tests from one seed. The seed is 1 unless
// SIMBA_TEST_SEED sets it. It does not decide the order of goroutines.
package testseed

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"time"
)

// Variable is the environment variable that sets the seed.
const Variable = "SIMBA_TEST_SEED"

// Seed returns the seed of this run. It panics if the variable is invalid.
func Seed() uint64 {
	text := cmp.Or(os.Getenv(Variable), "1")
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil || seed == 0 {
		panic(fmt.Sprintf("invalid %s %q: want a positive integer", Variable, text))
	}
	return seed
}

// Rand is a generator that is safe for concurrent use.
type Rand struct{ *rand.Rand }

// New returns a generator whose numbers depend only on [Seed] and on name, which is usually the
// name of a test.
func New(name string) Rand {
	h := fnv.New64a()
	h.Write([]byte(name))
	return Rand{rand.New(&lockedSource{source: rand.NewPCG(Seed(), h.Sum64())})}
}

// Duration returns a duration in [0, limit).
func (r Rand) Duration(limit time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(limit)))
}

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
