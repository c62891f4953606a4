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
