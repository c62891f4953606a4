package swarm

import (
	"testing"

	"github.com/simba-go/simba/sim"
)

// withOperators makes each simulation one of operators, which are otherwise rare.
type withOperators struct{ sim.Chooser }

func (c withOperators) Choose(label string, n int64) int64 {
	if label == "many names" {
		return 28
	}
	return c.Chooser.Choose(label, n)
}

func TestOperators(t *testing.T) {
	t.Parallel()
	retried := 0
	for seed := range uint64(25) {
		s := New(withOperators{sim.Random(seed)})
		if err := s.Run(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		for _, r := range s.operators.requests {
			retried += max(r.last-1, 0)
		}
	}
	if retried == 0 {
		t.Error("no requested run was repeated, so the simulations miss that situation")
	}
}

// Real elections, except those of Lead, ask the listener for the requests of operators. So must most
// simulated ones, including those of partitions.
func TestMostElectionsHaveTheGateForOperators(t *testing.T) {
	const seeds = 200
	gated := 0
	for seed := range uint64(seeds) {
		if New(sim.Random(seed)).RealElections {
			gated++
		}
	}
	if 4*gated < 3*seeds {
		t.Errorf("%d of %d simulations have real elections, want three quarters or more", gated, seeds)
	}

	s := New(sim.Decisions{
		{Label: "many names", Number: 1, Value: 29}, {Label: "real elections", Number: 1, Value: 1},
	}.Chooser())
	s.recovering = true // tasks run until they are cancelled
	working := func() bool { return len(s.working(s.Clients...)) > 0 }
	if !s.RunUntil(maxShareTime, working) {
		t.Fatalf("no partition runs: %v", s.Err())
	}
	s.Clients[0].Request(s.fleet.name, func(c *sim.Control) { c.Pause.ID = 1 })
	s.RunFor(2 * lease)
	if working() || s.Err() != nil {
		t.Errorf("a partition runs during the pause of its group: %v; error %v", working(), s.Err())
	}
}
