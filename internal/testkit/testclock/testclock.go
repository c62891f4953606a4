// Package testclock starts the virtual time of a test far from zero. Near zero, code that confuses
// an instant with a duration, or an unset instant with a recent one, still works. A machine's clock
// has usually been running for days.
package testclock

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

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

// Name is a [Named] for a clock that belongs to a process, or to a helper without a test.
type Name string

// Name implements [Named].
func (n Name) Name() string { return string(n) }

// Origin returns what the clock of a test reads at its start: 30 to 400 days. That depends only on
// the name of the test and on [testseed.Seed], so a failure repeats.
func Origin(t Named) time.Duration {
	return earliest + testseed.New(t.Name()).Duration(latest-earliest)
}

// New returns a clock that reads [Origin] now, and follows the virtual time of testing/synctest.
// Actors on this clock draw their jitter from the seed too.
func New(t Named) actor.Clock {
	return clock{actor.NewGoClock(), Origin(t), testseed.New(t.Name())}
}

type clock struct {
	elapsed actor.Clock
	origin  time.Duration
	random  testseed.Rand
}

func (c clock) Now() actor.Instant { return c.elapsed.Now().Add(c.origin) }

func (c clock) Random(n int64) int64 { return c.random.Int64N(n) }
