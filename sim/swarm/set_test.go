package swarm

import (
	"flag"
	"testing"

	"github.com/simba-go/simba/sim"
)

var setSeeds = flag.Uint64("set-seeds", 25, "number of simulations in TestSets")

// withSet makes each simulation one of a set, which are otherwise rare.
type withSet struct{ sim.Chooser }

func (c withSet) Choose(label string, n int64) int64 {
	if label == "many names" {
		return 27
	}
	return c.Chooser.Choose(label, n)
}

func TestSets(t *testing.T) {
	t.Parallel()
	for seed := range *setSeeds {
		if err := New(withSet{sim.Random(seed)}).Run(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}
