package swarm

import (
	"flag"
	"testing"

	"github.com/simba-go/simba/sim"
)

var (
	setSeeds    = flag.Uint64("set-seeds", 25, "number of simulations in TestSets")
	permitSeeds = flag.Uint64("permit-seeds", 25, "number of simulations in TestPermits and in TestRWLocks")
)

// withKind makes each simulation one of a kind that is otherwise rare; see [Config.New].
type withKind struct {
	sim.Chooser
	kind int64
}

func (c withKind) Choose(label string, n int64) int64 {
	if label == "many names" {
		return c.kind
	}
	return c.Chooser.Choose(label, n)
}

func TestSets(t *testing.T)    { runKind(t, 27, *setSeeds) }
func TestPermits(t *testing.T) { runKind(t, 26, *permitSeeds) }

func TestRWLocks(t *testing.T) { runKind(t, 30, *permitSeeds) }

func runKind(t *testing.T, kind int64, seeds uint64) {
	t.Parallel()
	for seed := range seeds {
		if err := New(withKind{sim.Random(seed), kind}).Run(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}
