package zookeeper

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/simba-go/simba/backend"
)

// maxListings limits the number of pages, each of which lists the names of all permanent notes.
const maxListings = 16

// ListNotes implements [backend.ExtendedNoteStore]. ZooKeeper lists children only as a whole, so a
// page has whole shards of names, and grows with the number of notes.
func (s *Store) ListNotes(ctx context.Context, query backend.NoteQuery) (page backend.NotePage, err error) {
	first := 0
	if query.Cursor != "" {
		if first, err = strconv.Atoi(query.Cursor); err != nil || first < 0 || first >= shards {
			return page, s.wrapErr(fmt.Errorf("invalid cursor %.40q: want that of the previous page", query.Cursor))
		}
	}
	err = s.withReader(ctx, func(cl *client) error {
		var names []string
		var next int
		err := s.withoutMoves(ctx, cl, func(timed bool) (missed bool, err error) {
			names, next, err = s.listNames(ctx, cl, query, first, timed && !query.Permanent)
			return !query.Permanent, err
		})
		if err != nil {
			return err
		}
		entries, err := s.readNotes(ctx, cl, names)
		page = backend.NotePage{Entries: slices.DeleteFunc(entries, func(e backend.NoteEntry) bool {
			return e.Note.Text == "" || query.Permanent && e.Remaining > 0
		})}
		if next < shards {
			page.Next = strconv.Itoa(next)
		}
		return err
	})
	if err != nil {
		return backend.NotePage{}, err
	}
	return page, nil
}

// listNames returns the names of a page that begins with a shard, and the shard after it.
func (s *Store) listNames(ctx context.Context, cl *client, query backend.NoteQuery, shard int, timed bool) (names []string, next int, err error) {
	unwanted := func(name string) bool {
		return !strings.HasPrefix(name, query.Prefix) || backend.CheckName(name) != nil
	}
	all, err := childNodes(ctx, cl, s.tree.notes())
	if err != nil {
		return nil, 0, err
	}
	all = slices.DeleteFunc(all, unwanted)
	var permanent [shards][]string
	for _, name := range all {
		permanent[shardOf(name)] = append(permanent[shardOf(name)], name)
	}
	for ; shard < shards && len(names) < max(query.Limit, len(all)/maxListings, 1); shard++ {
		names = append(names, permanent[shard]...)
		if timed {
			children, err := childNodes(ctx, cl, s.tree.shard(shard))
			if err != nil {
				return nil, 0, err
			}
			names = append(names, slices.DeleteFunc(children, unwanted)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), shard, nil
}
