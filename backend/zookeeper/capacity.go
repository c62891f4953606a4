package zookeeper

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/simba-go/simba/backend"
)

// manyNotes is the number of notes from which a store warns. The servers keep all nodes in memory,
// and send them as a whole to a server that has fallen behind.
const manyNotes = 100_000

// watchCapacity warns the client of the call, in the background, if there are too many notes.
func (s *Store) watchCapacity(call context.Context, writes []backend.NoteWrite) {
	if !slices.ContainsFunc(writes, func(w backend.NoteWrite) bool { return w.Note.Version > 0 }) ||
		!s.capacity.Due(s.clock.Now(), len(writes), s.manyNotes/10) {
		return
	}
	s.lifetime.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
		defer cancel()
		r, err := s.reader(ctx)
		if err != nil {
			return
		}
		if f, err := s.diagnoseCapacity(ctx, r.client); err == nil && f.Status != backend.OK {
			backend.Warn(call, backend.StoreWarning{Cause: "capacity", Text: "ZooKeeper: " + f.Text + "; " + f.Advice})
		}
	})
}

// diagnoseCapacity counts the notes, without listing them.
func (s *Store) diagnoseCapacity(ctx context.Context, cl *client) (backend.Finding, error) {
	parents := []string{s.tree.notes()}
	timed, err := exists(ctx, cl, s.tree.timed())
	if err != nil {
		return backend.Finding{}, err
	}
	for i := 0; timed != nil && i < shards; i++ {
		parents = append(parents, s.tree.shard(i))
	}
	var count atomic.Int64
	err = parallel(len(parents), func(i int) error {
		parent, err := exists(ctx, cl, parents[i])
		if parent != nil {
			count.Add(int64(parent.NumChildren))
		}
		return err
	})
	f := backend.Finding{Check: "capacity", Status: backend.OK, Text: fmt.Sprintf("the namespace has %d notes", count.Load())}
	if count.Load() >= int64(s.manyNotes) {
		f.Status, f.Text = backend.Warning, f.Text+", and the servers keep all of them in memory"
		f.Advice = fmt.Sprintf("stay below %d: keep keys for a shorter time, or use a database such as PostgreSQL", s.manyNotes)
	}
	return f, err
}
