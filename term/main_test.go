package term_test

import (
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/actor"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
	"github.com/simba-go/simba/term"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// manualClock advances only when a test calls advance.
type manualClock struct{ now atomic.Int64 }

func (c *manualClock) Now() actor.Instant { return actor.Instant(c.now.Load()) }

func (c *manualClock) advance(d time.Duration) { c.now.Add(int64(d)) }

// newTerm returns a term whose deadline is in 10 seconds.
func newTerm() (*term.Term, *term.Deadline, *manualClock) {
	clock := &manualClock{}
	d := term.NewDeadline(clock, actor.Instant(10*time.Second))
	return term.New("billing", "session-1", 7, d), d, clock
}
