package zookeeper

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend/internal/fanout"
)

// sweepTimeout limits the work in the background after a call. Later sessions do the rest.
const sweepTimeout = 10 * time.Second

const (
	// sweepBatch is the number of names that are checked when a session is opened.
	sweepBatch = 32
	// maxListed limits the average number of names that a sweep lists. If there are more names, only some sweeps list them.
	maxListed = 10_000
)

// sweep deletes entries of ended sessions for a few random names. Its average cost does not depend on the number of names. The
// entries do no harm, and the next owner of the name deletes them too.
func (s *Store) sweep(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	r, err := s.reader(ctx)
	if err != nil {
		return
	}
	s.view(r.client, 0).removeEntries(ctx, randomChildren(ctx, r.client, s.tree.leases()), nil)
}

// randomChildren returns up to sweepBatch random children of a node, or none if there was an error.
func randomChildren(ctx context.Context, cl *client, path string) []string {
	parent, err := exists(ctx, cl, path)
	if err != nil || parent == nil || rand.IntN(int(parent.NumChildren)+1) > maxListed {
		return nil
	}
	names, err := childNodes(ctx, cl, path)
	if err != nil {
		return nil
	}
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names[:min(len(names), sweepBatch)]
}

// removeEntries deletes the entries of names for which leaves returns true, and those of ended sessions before the next owner. It deletes the
// nodes of names that then have no entry. leaves can be nil.
func (v view) removeEntries(ctx context.Context, names []string, leaves func(name string, e entry) bool) error {
	for size := maxRemoved; len(names) > 0; size = 1 { // after a conflict, each name has its own transaction
		states, err := v.readEntries(ctx, names)
		if err != nil {
			return err
		}
		for i := range states {
			if leaves != nil {
				states[i].end(func(e entry) bool { return leaves(states[i].name, e) })
			}
		}
		if err := v.findEnded(ctx, states); err != nil {
			return err
		}
		if names, err = v.removeInParts(ctx, states, size); err != nil {
			return err
		}
	}
	return nil
}

// removeInParts deletes ended entries with one transaction for each size names, and returns the
// names to read again. Small transactions overlap; several large ones would delay a renewal.
func (v view) removeInParts(ctx context.Context, states []nameState, size int) (again []string, err error) {
	parts := slices.Collect(slices.Chunk(states, size))
	complete := make([]bool, len(parts))
	err = fanout.Run(len(parts), max(maxParallel/size, 1), func(i int) (err error) {
		complete[i], err = v.removeEnded(ctx, parts[i])
		return err
	})
	for i, state := range states {
		if !complete[i/size] {
			again = append(again, state.name)
		}
	}
	return again, err
}

// findEnded finds the entries of ended sessions, unless the session of the first entry is alive.
func (v view) findEnded(ctx context.Context, states []nameState) error {
	if err := v.findHolders(ctx, states); err != nil {
		return err
	}
	if !slices.ContainsFunc(states, func(state nameState) bool { return len(state.entries) > 0 && !state.holder.Held }) {
		return nil
	}
	alive, err := v.store.aliveSessions(ctx, v.client) // one call, because many of the waiting sessions may have ended
	if err != nil {
		return err
	}
	for i := range states {
		states[i].end(func(e entry) bool { return !alive[e.session] })
	}
	return nil
}

// removeEnded deletes the ended entries of names in one transaction. complete is false if there are too many of them, or if the entries have
// changed.
func (v view) removeEnded(ctx context.Context, states []nameState) (complete bool, err error) {
	var operations []any
	var names []string
	complete = true
	for _, state := range states {
		names = append(names, state.name)
		ended, left := state.ended, ""
		switch room := maxOperations - len(operations) - 2; { // removeOps adds up to two
		case !state.exists, len(ended) == 0 && len(state.entries) > 0:
			continue
		case len(ended) > room:
			for _, e := range ended[:max(room, 0)] { // the next transactions delete the others
				operations = append(operations, &zk.DeleteRequest{Path: v.store.tree.entry(state.name, e.node), Version: -1})
			}
			complete = false
			continue
		case len(state.entries) > 0:
			left = state.entries[0].node
		}
		var nodes []string
		for _, e := range ended {
			nodes = append(nodes, e.node)
		}
		operations = append(operations, v.store.removeOps(state.name, left, nodes...)...)
		v.store.held.set(state.name, left != "")
	}
	if len(operations) == 0 {
		return true, nil
	}
	_, err = do(ctx, v.client, func(*zk.Conn) (struct{}, error) {
		return struct{}{}, v.client.deleteEntries(ctx, names, operations)
	})
	if changed(err) {
		return false, nil
	}
	return complete, err
}
