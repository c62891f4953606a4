package backendtest

import (
	"context"
	"slices"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

// countHooks are the hooks of a faultyStore for counts.
type countHooks struct {
	editCount   func(c *backend.Count)
	editTallies func(p *backend.TallyPage)
	count       func(ctx context.Context, counts []backend.Count) ([]backend.CountResult, error)
}

func (d *faultyStore) Count(ctx context.Context, counts []backend.Count) ([]backend.CountResult, error) {
	if d.count != nil {
		return d.count(ctx, counts)
	}
	counts = slices.Clone(counts)
	for i := range counts {
		if d.editCount != nil {
			d.editCount(&counts[i])
		}
	}
	return d.Store.Count(ctx, counts)
}

func (d *faultyStore) ListTallies(ctx context.Context, cursor string) (backend.TallyPage, error) {
	page, err := d.Store.ListTallies(ctx, cursor)
	if d.editTallies != nil {
		d.editTallies(&page)
	}
	return page, err
}

func countFaults() []fault {
	edit := func(f func(c *backend.Count)) func(*faultyStore) {
		return func(d *faultyStore) { d.editCount = f }
	}
	return []fault{{
		name:    "counts a part of a size",
		foundBy: []string{"CountsFollowTheRule"},
		inject:  edit(func(c *backend.Count) { c.Size = 1 }),
	}, {
		name:    "regains calls twice as fast",
		foundBy: []string{"CallsAreRegained"},
		inject:  edit(func(c *backend.Count) { c.Step /= 2 }),
	}, {
		name:    "keeps a burst in 32 bits",
		foundBy: []string{"ExtremeCountsWork"},
		inject:  edit(func(c *backend.Count) { c.Burst = min(c.Burst, 1<<31-1) }),
	}, {
		name:    "counts for each client separately",
		foundBy: []string{"CountsAreAtomic"},
		peer:    func(d *faultyStore) { d.count = memory.New().Count },
	}, {
		name:    "leaves a key out of the list",
		foundBy: []string{"TalliesAreListed"},
		inject: func(d *faultyStore) {
			d.editTallies = func(p *backend.TallyPage) { delete(p.Tallies, "key 0999") }
		},
	}, {
		name:    "loses its counts in a restart",
		foundBy: []string{"CountsSurviveARestart"},
		restart: func(*memory.Model) (reopen, wipe func(testing.TB) backend.Driver) {
			return func(testing.TB) backend.Driver { return memory.New() }, nil
		},
	}, {
		name:    "regains no call until its clock has caught up",
		foundBy: []string{"ClockThatIsSetBackBlocksNoKey"},
		inject: func(d *faultyStore) {
			var latest actor.Instant
			d.count = func(_ context.Context, counts []backend.Count) ([]backend.CountResult, error) {
				latest = max(latest, d.clock.Now())
				return d.model.Count(latest, counts), nil
			}
		},
	}}
}
