// Package testclock starts the virtual time of a test far from zero. Near zero, code that confuses
// an instant with a duration, or an unset instant with a recent one, still works. A machine's clock
// has usually been running for days.
package testclock

import (
	"hash/fnv"
	"os"
	"time"

	"github.com/simba-go/simba/actor"
)

// seedVariable names the environment variable that gives all tests different origins.
const seedVariable = "SIMBA_TEST_CLOCK_SEED"

// The range of origins.
const (
	earliest = 30 * 24 * time.Hour
	latest   = 400 * 24 * time.Hour
)

// Named is a test, such as a [*testing.T].
type Named interface {
	// Name returns the name of the test.
	Name() string
}

// Origin returns what the clock of a test reads at its start: 30 to 400 days. That depends only on
// the name of the test and on SIMBA_TEST_CLOCK_SEED, so a failure repeats.
func Origin(t Named) time.Duration {
	h := fnv.New64a()
	h.Write([]byte(os.Getenv(seedVariable) + "/" + t.Name()))
	return earliest + time.Duration(h.Sum64()%uint64(latest-earliest))
}

// New returns a clock that reads [Origin] now, and follows the virtual time of testing/synctest.
func New(t Named) actor.Clock { return clock{actor.NewGoClock(), Origin(t)} }

type clock struct {
	elapsed actor.Clock
	origin  time.Duration
}

func (c clock) Now() actor.Instant { return c.elapsed.Now().Add(c.origin) }
