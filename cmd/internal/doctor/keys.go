package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/once"
)

const (
	// countTimeout limits the count of keys, because a store may have millions.
	countTimeout = 5 * time.Second
	// manyCostlyKeys replaces job.ManyKeys on a [backend.CostlyStore]. Kubernetes has room for a few
	// thousand.
	manyCostlyKeys = 1000
)

// checkKeys warns of each name of Once that has very many permanent keys.
func (e *examination) checkKeys(ctx context.Context) {
	notes, ok := e.driver.(backend.ExtendedNoteStore)
	if !ok {
		return
	}
	many := once.ManyKeys
	if costly, ok := e.driver.(backend.CostlyStore); ok && costly.WritesAreCostly() {
		many = manyCostlyKeys
	}
	counts, complete := countKeys(ctx, notes)
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		if counts[name] < many {
			continue
		}
		count := fmt.Sprint(counts[name])
		if !complete {
			count = "at least " + count
		}
		e.report.Add(backend.Finding{
			Check: "keys", Status: backend.Warning,
			Text: fmt.Sprintf("%q has %s keys of Once that stay in the store forever", name, count),
			Advice: "if it keeps growing, give new keys a lifetime with Keep or --keep; " +
				"simba jobs forget removes all keys of a name, which can then run again",
		})
	}
}

// countKeys returns the number of permanent keys of each name, and whether it has seen them all. It
// stops at an error, because checkRights reports a failure to read notes.
func countKeys(ctx context.Context, notes backend.ExtendedNoteStore) (counts map[string]int, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	counts = make(map[string]int)
	query := backend.NoteQuery{Limit: backend.MaxBatch}
	for ctx.Err() == nil {
		page, err := notes.ListNotes(ctx, query)
		if err != nil {
			break
		}
		for _, entry := range page.Entries {
			if entry.Remaining == 0 && job.HasRole(entry.Name, job.KeyInfix) {
				name, _ := job.Stem(entry.Name)
				counts[name]++
			}
		}
		if query.Cursor = page.Next; page.Next == "" {
			return counts, true
		}
	}
	return counts, false
}
