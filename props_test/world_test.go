package props_test

import (
	"errors"
	"fmt"
	"hash/maphash"
	"testing"

	"pgregory.net/rapid"

	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/sim/swarm"
)

// TestWorld lets rapid draw simulations. Half of them are lists of decisions, which rapid
// shrinks by removing decisions. The others are the simulations of random seeds, as in a
// sweep, in which much more happens. Rapid could not shrink their hundreds of decisions, so
// sim.Shrink does that first. The reported number of decisions is the number that the
// simulation uses.
func TestWorld(t *testing.T) {
	testtier.Long(t)
	corpus := newDecisionCorpus()
	c := worldChecker{hash: maphash.MakeSeed(), known: make(map[uint64]worldResult), small: make(map[uint64]sim.Decisions)}
	rapid.Check(t, func(t *rapid.T) {
		var err error
		if rapid.Bool().Draw(t, "whole") {
			err = c.checkSeed(rapid.Uint64().Draw(t, "seed"))
		} else {
			err = c.checkDecisions(corpus.draw(t))
		}
		if err != nil {
			t.Fatal(err)
		}
	})
}

// worldChecker runs simulations until one violates an invariant. From then on it accepts
// only smaller simulations that violate the same invariant, because another violation would
// be no smaller form of the first one. It remembers their results, because rapid repeats
// simulations.
type worldChecker struct {
	violated  int // the number of the violated invariant, 0 for none
	decisions int // in the smallest simulation that violates it
	hash      maphash.Seed
	known     map[uint64]worldResult   // the results since the first violation, by the hash of the decisions
	small     map[uint64]sim.Decisions // the shrunk decisions, by seed
}

// shrinking is the largest number of simulations to shrink one.
const shrinking = 2000

func (c *worldChecker) checkSeed(seed uint64) error {
	small, ok := c.small[seed]
	if !ok {
		r := sim.Record(sim.Random(seed))
		v, err := runWorld(r)
		if v == nil || c.violated != 0 && v.Number != c.violated {
			return err
		}
		small = sim.Shrink(r.Decisions, shrinking, func(ds sim.Decisions) bool {
			other, _ := runWorld(ds.Chooser())
			return other != nil && other.Number == v.Number
		})
		c.small[seed] = small
	}
	return c.checkDecisions(small)
}

func (c *worldChecker) checkDecisions(ds sim.Decisions) error {
	var key maphash.Hash
	key.SetSeed(c.hash)
	for _, d := range ds {
		maphash.WriteComparable(&key, d)
	}
	v, ok := c.known[key.Sum64()]
	if !ok {
		if v = checkWorld(ds); c.violated != 0 || v.err != nil {
			c.known[key.Sum64()] = v
		}
	}
	if c.violated != 0 && (v.violated != c.violated || v.decisions > c.decisions) {
		return nil
	}
	if v.err != nil {
		c.violated, c.decisions = v.violated, v.decisions
	}
	return v.err
}

// worldResult has the invariant that a simulation violates, and the number of its
// decisions. A result with an error but no invariant is another failure.
type worldResult struct {
	violated, decisions int
	err                 error
}

func checkWorld(ds sim.Decisions) worldResult {
	v, err := runWorld(ds.Chooser())
	if v == nil {
		return worldResult{err: err}
	}
	r := sim.Record(ds.Chooser()) // only the decisions that the simulation uses
	_, _ = runWorld(r)
	n := len(r.Decisions)
	return worldResult{v.Number, n, fmt.Errorf("invariant %d, %q, is violated with %d decisions: %s\n%v", v.Number, v.Name, n, v.Detail, r.Decisions)}
}

// runWorld runs a simulation and returns the violation, or another error.
func runWorld(c sim.Chooser) (v *sim.Violation, err error) {
	if err = swarm.New(c).Run(); errors.As(err, &v) {
		err = nil
	}
	return v, err
}
