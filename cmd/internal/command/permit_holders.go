package command

import (
	"context"
	"fmt"
	"slices"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/permit"
)

// mayHavePermits reports whether one of names may be a semaphore or a read-write lock, so that only
// a list of all leases shows its holders. On some stores, that list needs a request for each lease.
// After an error, the result is true.
//
// The queue of a semaphore has a note with its limit. A read-write lock gets such a note before it
// has more than 16 readers. An unordered semaphore has neither that note nor a lease of its name, so
// callers also need the list for a name without a holder.
func mayHavePermits(ctx context.Context, c *connection, names []string) bool {
	const readersWithoutNote = 16
	const mostNames = 100 // for more, the list is likely to be cheaper
	store, ok := c.store.(backend.ExtendedNoteStore)
	if !ok || len(names) > mostNames {
		return true
	}
	var queues, leases []string
	for _, name := range names {
		stem := permit.Stem(name)
		queues = append(queues, stem+":slot.queue", stem+":reader.queue")
		leases = append(leases, stem+":reader.queue")
		for slot := range readersWithoutNote {
			leases = append(leases, fmt.Sprint(stem, ":reader.", slot))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	notes, err := store.ReadNotes(ctx, slices.Compact(slices.Sorted(slices.Values(queues))))
	if err != nil || slices.ContainsFunc(notes, func(n backend.NoteEntry) bool { return n.Note.Version > 0 }) {
		return true
	}
	holders, err := queryHolders(ctx, c, slices.Compact(slices.Sorted(slices.Values(leases))))
	return err != nil || slices.ContainsFunc(holders, func(h simba.Holder) bool { return h.Held })
}
