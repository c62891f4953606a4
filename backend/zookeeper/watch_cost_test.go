package zookeeper

import (
	"slices"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestEventOfOneNameCostsTheSameWithManyNames(t *testing.T) {
	allocations := func(n int) float64 {
		s := &Store{tree: tree{root: "/" + strings.Repeat("long", 10)}} // so each path is allocated
		w := &watch{
			reader: &reader{store: s}, set: backend.NewNameSet(), names: make(map[string]string),
			events: &eventPaths{paths: make(map[string]bool)},
		}
		names := drivertest.Names(n)
		w.set.Update(names, nil)
		for _, name := range names {
			w.names[name] = "owner"
		}
		return testing.AllocsPerRun(10, func() {
			w.events.add(s.tree.lease(names[0]))
			if got := w.changedNames(); !slices.Equal(got, names[:1]) {
				t.Errorf("got %q, want %q", got, names[:1])
			}
		})
	}
	if few, many := allocations(10), allocations(1000); many > 10*few {
		t.Errorf("an event takes %v allocations with 10 watched names, and %v with 1,000", few, many)
	}
}
