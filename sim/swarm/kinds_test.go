package swarm

import (
	"flag"
	"strings"
	"testing"

	"github.com/simba-go/simba/sim"
)

var (
	setSeeds     = flag.Uint64("set-seeds", 25, "number of simulations in TestSets")
	permitSeeds  = flag.Uint64("permit-seeds", 25, "number of simulations in TestPermits and in TestRWLocks")
	limiterSeeds = flag.Uint64("limiter-seeds", 25, "number of simulations in TestLimiter")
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
func TestLimiter(t *testing.T) { runKind(t, 25, *limiterSeeds) }

func runKind(t *testing.T, kind int64, seeds uint64) {
	t.Parallel()
	for seed := range seeds {
		if err := New(withKind{sim.Random(seed), kind}).Run(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// failedAccesses turns errors of notes on, and records which calls have failed. The first call
// of each kind fails, because some kinds are too rare to leave that to chance.
type failedAccesses struct {
	sim.Chooser
	seen       map[string]bool
	basicNotes bool
}

func (c failedAccesses) OneIn(label string, odds int64) bool {
	yes := c.Chooser.OneIn(label, odds)
	if access, ok := strings.CutPrefix(label, "failed "); ok && !c.seen[access] {
		c.seen[access] = true
		return true
	}
	return yes || label == "jobs" || label == "basic notes" && c.basicNotes
}

func (c failedAccesses) Choose(label string, n int64) int64 {
	switch label {
	case "errors of notes, or hangs":
		return 4
	case "no data losses", "no other servers", "no clock jumps": // simulations with jobs have none
		return 1
	}
	return c.Chooser.Choose(label, n)
}

func TestEachKindOfNoteMeetsErrors(t *testing.T) {
	t.Parallel()
	seen := make(map[string]bool)
	for _, kind := range []int64{0, 27, 28, 30} {
		for seed := range uint64(10) {
			if err := New(failedAccesses{withKind{sim.Random(seed), kind}, seen, seed%2 == 1}).Run(); err != nil {
				t.Errorf("kind %d, seed %d: %v", kind, seed, err)
			}
		}
	}
	kinds := []string{"own", "runs", "checkpoint", "key", "once", "control", "requests", "recent", "span"}
	for _, kind := range kinds {
		for _, access := range []string{"read of " + kind, "write of " + kind} {
			if !seen[access] {
				t.Errorf("no %s has failed", access)
			}
		}
	}
}
