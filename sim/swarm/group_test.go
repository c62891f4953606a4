package swarm_test

import (
	"flag"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/sim/swarm"
)

var rareSeeds = flag.Uint64("rare-seeds", 30, "the number of simulations of each kind that is rare in a sweep")

// runRare runs simulations in which the choices with some labels are fixed.
func runRare(t *testing.T, fixed map[string]int64) {
	seeds := *rareSeeds
	if !testtier.RunsLong() {
		seeds = min(seeds, 3)
	}
	for seed := range seeds {
		random := sim.Random(seed)
		chooser := sim.ChooserFunc(func(label string, n int64) int64 {
			drawn := random.Choose(label, n)
			if v, ok := fixed[label]; ok {
				return v
			}
			return drawn
		})
		if err := swarm.New(chooser).Run(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func TestGroups(t *testing.T) { runRare(t, map[string]int64{"many names": 31, "crowd": 2}) }
func TestFleets(t *testing.T) { runRare(t, map[string]int64{"many names": 29}) }
