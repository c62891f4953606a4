package swarm_test

import (
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/sim/swarm"
)

// withHangs returns the choices of a seed, except that tasks always have watchdogs.
func withHangs(seed uint64) sim.Chooser {
	random := sim.Random(seed)
	return sim.ChooserFunc(func(label string, n int64) int64 {
		if label == "errors of notes, or hangs" {
			return n - 1
		}
		return random.Choose(label, n)
	})
}

func TestWorldsHaveHangsInEachPhase(t *testing.T) {
	testtier.Long(t)
	found := map[string]int{"a term": 0, "a drain": 0, "Close": 0, "after the term": 0}
	for seed := range uint64(150) {
		s := swarm.New(withHangs(seed))
		draining := make(map[any]bool)
		s.OnDeliver(func(to actor.Ref, msg actor.Message) {
			switch m := msg.(type) {
			case election.DrainTask:
				draining[m.Term] = true
			case election.Stall:
				found[phaseOf(s, m, draining[m.Term])]++
			}
		})
		if err := s.Run(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
	for phase, stalls := range found {
		if stalls == 0 {
			t.Errorf("no work has stalled in the phase %q", phase)
		}
	}
	t.Log(found)
}

func phaseOf(s *swarm.Simulation, m election.Stall, draining bool) string {
	for _, cl := range s.Clients {
		if e := cl.Elections[m.Term.Name()]; e != nil && e.Term() == m.Term {
			switch {
			case cl.Closing():
				return "Close"
			case draining:
				return "a drain"
			}
			return "a term"
		}
	}
	return "after the term"
}
