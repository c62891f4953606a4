package props_test

import (
	"context"
	"errors"
	"flag"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/sim/swarm"
)

var (
	seeds = flag.Uint64("seeds", flagDefault, "the number of simulations of TestSafety")
	from  = flag.Uint64("from", 0, "the first seed")
	twice = flag.Bool("twice", true, "run each simulation of TestSafety twice, and compare the two")
)

// TestSafety runs the simulations of many seeds, and fails if one violates an
// invariant. With the default number of seeds or more, it also fails if a situation has not
// occurred.
func TestSafety(t *testing.T) {
	testtier.Long(t)
	s := swarm.Sweep{From: *from, Seeds: *seeds, Twice: *twice}
	found, err := s.Run(t.Context(), nil)
	if err != nil && !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if f := found.Failure; f != nil {
		var v *sim.Violation
		if errors.As(f.Err, &v) {
			t.Fatalf("violation: seed %d invariant %d %q: %s", f.Seed, v.Number, v.Name, v.Detail)
		}
		t.Fatal(f.Err)
	}
	if missing := found.Occurred.Missing(); len(missing) > 0 && *seeds >= flagDefault {
		t.Errorf("these situations have not occurred in %d simulations: %v", found.Seeds, missing)
	}
	t.Logf("%d simulations, %d events, %v", found.Seeds, found.Events, found.Virtual)
}

// flagDefault is a number of seeds with which every situation occurs.
const flagDefault = 500
