package zookeeper

import (
	"context"
	"errors"
	"path"
	"slices"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
)

// SweepNotes implements [backend.ExtendedNoteStore].
func (s *Store) SweepNotes(ctx context.Context) (more bool, err error) {
	err = s.withReader(ctx, func(cl *client) (err error) {
		more, err = s.sweepNotes(ctx, cl)
		return err
	})
	return more, err
}

func (s *Store) sweepNotes(ctx context.Context, cl *client) (more bool, err error) {
	slots, err := childNodes(ctx, cl, s.tree.ends())
	if err != nil || len(slots) == 0 {
		return false, err
	}
	r, err := s.readTime(ctx, cl, true)
	if err != nil && !isFull(err) { // without a node for the clock, only deleted notes are gone
		return false, err
	}
	early := func(node string) bool {
		_, due := parseEnd(node, r.millis)
		return !due
	}
	removed := 0
	for _, slot := range slices.DeleteFunc(slots, early) {
		if removed >= backend.MaxBatch {
			return true, nil
		}
		slot = s.tree.ends() + "/" + slot
		ends, err := childNodes(ctx, cl, slot)
		if err != nil {
			return false, err
		}
		left := len(ends)
		for part := range slices.Chunk(slices.DeleteFunc(ends, early), maxRemoved) {
			if removed >= backend.MaxBatch {
				return true, nil
			}
			n, err := s.removeNotes(ctx, cl, slot, part)
			if err != nil {
				return false, err
			}
			left, removed = left-n, removed+n
		}
		if left == 0 {
			if err := deleteNode(ctx, cl, slot); err != nil && !changed(err) {
				return false, err
			}
			removed += slotCost
		}
	}
	return false, nil
}

// slotCost is the number of notes whose removal takes about as long as that of a slot.
const slotCost = 10

// removeNotes deletes ends of a slot with their notes, except those of held names, and counts them.
func (s *Store) removeNotes(ctx context.Context, cl *client, slot string, ends []string) (removed int, err error) {
	removals := make([][]any, len(ends))
	err = parallel(len(ends), func(i int) (err error) {
		removals[i], err = s.removalOps(ctx, cl, slot+"/"+ends[i])
		return err
	})
	removals = slices.DeleteFunc(removals, func(operations []any) bool { return operations == nil })
	if err != nil || len(removals) == 0 {
		return 0, err
	}
	commit := func(operations []any) (done bool, err error) {
		return do(ctx, cl, func(c *zk.Conn) (bool, error) {
			_, _, err := transact(c, operations)
			if isFull(err) {
				_, _, err = transact(c, s.withoutVacancyChecks(operations))
			}
			if changed(err) || errors.Is(err, zk.ErrNodeExists) || errors.Is(err, zk.ErrBadVersion) {
				return false, nil
			}
			return err == nil, err
		})
	}
	if done, err := commit(slices.Concat(removals...)); done || err != nil {
		return len(removals), err
	}
	// After a conflict, each note has its own transaction. Most conflicts are with another sweep.
	return len(removals), parallel(len(removals), func(i int) error {
		_, err := commit(removals[i])
		return err
	})
}

// withoutVacancyChecks drops the operations of removalOps that a quota refuses. A name that was
// acquired since removalOps has read it can then lose the version of its gone note. That version
// only stops late writes, which writeNotes rules out. A new note stays, because it has a new end.
func (s *Store) withoutVacancyChecks(operations []any) []any {
	return slices.DeleteFunc(slices.Clone(operations), func(op any) bool {
		deletion, ok := op.(*zk.DeleteRequest)
		return !ok || path.Dir(deletion.Path) == s.tree.leases()
	})
}

// removalOps returns the operations that delete an end and its note, or nil if the name is held.
func (s *Store) removalOps(ctx context.Context, cl *client, end string) ([]any, error) {
	name, _ := parseEnd(path.Base(end), 0)
	if backend.CheckName(name) != nil {
		return nil, nil
	}
	lease := s.tree.lease(name)
	held, err := exists(ctx, cl, lease)
	if held != nil { // its sessions may have ended
		if err = s.view(cl, 0).removeEntries(ctx, []string{name}, nil); err == nil {
			held, err = exists(ctx, cl, lease)
		}
	}
	if err != nil || held != nil {
		return nil, err
	}
	note, err := readNoteNode(ctx, cl, s.tree.timedNote(name))
	if err != nil {
		return nil, err
	}
	operations := []any{ // the first two check that the name still has no node
		&zk.CreateRequest{Path: lease, Acl: s.nodeACL(), Flags: zk.FlagPersistent}, &zk.DeleteRequest{Path: lease, Version: -1},
		&zk.DeleteRequest{Path: end, Version: -1},
	}
	if note.exists && s.tree.end(name, note.noteData) == end { // unless an operator has deleted that note
		operations = append(operations, &zk.DeleteRequest{Path: s.tree.timedNote(name), Version: note.version})
	}
	return operations, nil
}
