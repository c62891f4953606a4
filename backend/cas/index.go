package cas

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/simba-go/simba/backend/internal/backoff"
)

// namesPerRecord is the largest number of names in one record.
const namesPerRecord = 64

// index has the names whose records a session may own, wait for, or still have to delete. It is
// stored in pages, so others find these records without a list of all leases, which would include
// all permanent notes. A name is in a stored page before the session writes its record.
//
// The lock of the session guards all fields.
type index struct {
	writing chan struct{} // has a value while pages are written
	pages   []*page
	created int             // the number of pages so far: no key is used twice
	stored  map[string]bool // the names that are known to be in a stored page
	pins    map[string]int  // the number of calls that work on a name
}

// page is a part of an index. Only the holder of index.writing uses it.
type page struct {
	key, version string
	namesRecord
}

func newIndex() index {
	return index{writing: make(chan struct{}, 1), stored: make(map[string]bool), pins: make(map[string]int)}
}

// sessionOfPage returns the id in the key of a page.
func sessionOfPage(key string) string {
	id, _, _ := strings.Cut(key[len(indexPrefix):], ".")
	return id
}

// pin keeps names in the index until unpin is called. The caller holds the lock.
func (x *index) pin(name string) { x.pins[name]++ }

// unpin undoes pin. The caller holds the lock.
func (x *index) unpin(name string) {
	if x.pins[name]--; x.pins[name] == 0 {
		delete(x.pins, name)
	}
}

// pin keeps names in the index until the returned function is called. A release needs that because
// a name is briefly in none of the session's sets.
func (sess *session) pin(names ...string) (unpin func()) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	for _, name := range names {
		sess.index.pin(name)
	}
	return func() {
		sess.mu.Lock()
		defer sess.mu.Unlock()
		for _, name := range names {
			sess.index.unpin(name)
		}
	}
}

// needs reports whether a name must stay in the index. The caller holds the lock.
func (sess *session) needs(name string) bool {
	_, owned := sess.leases[name]
	_, possible := sess.possible[name]
	_, free := sess.free[name]
	return owned || possible || free || sess.released[name] || sess.leftover[name] || sess.index.pins[name] > 0
}

// isIndexed reports whether all names are in stored pages.
func (sess *session) isIndexed(names []string) bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return !slices.ContainsFunc(names, func(name string) bool { return !sess.index.stored[name] })
}

// lockIndex waits until no other call writes pages.
func (sess *session) lockIndex(ctx context.Context) (unlock func(), err error) {
	select {
	case sess.index.writing <- struct{}{}:
		return func() { <-sess.index.writing }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// addToIndex stores names, which the caller has pinned. It also stores those of the calls that wait.
func (sess *session) addToIndex(ctx context.Context, names ...string) error {
	if sess.isIndexed(names) {
		return nil
	}
	unlock, err := sess.lockIndex(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if sess.isIndexed(names) {
		return nil
	}
	pages, added := sess.placeNames()
	return parallel(len(pages), func(i int) error {
		p := pages[i]
		if err := sess.store.writePage(ctx, p, slices.Concat(p.Names, added[i])); err != nil {
			return err
		}
		sess.mu.Lock()
		defer sess.mu.Unlock()
		for _, name := range added[i] {
			sess.index.stored[name] = true
		}
		return nil
	})
}

// placeNames chooses pages for the pinned names that are not stored, and returns the names for each.
func (sess *session) placeNames() (pages []*page, added [][]string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	x := &sess.index
	missing := slices.DeleteFunc(slices.Sorted(maps.Keys(x.pins)), func(name string) bool { return x.stored[name] })
	for i := len(x.pages) - 1; len(missing) > 0; i-- {
		var p *page
		if i >= 0 {
			p = x.pages[i]
		} else {
			p = &page{key: fmt.Sprintf("%s%s.%d", indexPrefix, sess.id, x.created)}
			x.pages, x.created = append(x.pages, p), x.created+1
		}
		sess.evict(p)
		if n := min(namesPerRecord-len(p.Names), len(missing)); n > 0 {
			pages, added, missing = append(pages, p), append(added, missing[:n]), missing[n:]
		}
	}
	return pages, added
}

// evict forgets the names of a page that the session does not need. The caller holds the lock.
func (sess *session) evict(p *page) {
	p.Names = slices.DeleteFunc(p.Names, func(name string) bool {
		if sess.needs(name) {
			return false
		}
		delete(sess.index.stored, name)
		return true
	})
}

// writePage replaces the names of a page. A late write cannot undo it: each has a new count.
func (s *Store) writePage(ctx context.Context, p *page, names []string) error {
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		p.Writes++
		version, err := s.put(ctx, p.key, namesRecord{Names: names, Writes: p.Writes}, p.version)
		if err == nil {
			p.version, p.Names = version, names
		}
		if !errors.Is(err, ErrChanged) {
			return err
		}
		e, err := s.kv.Get(ctx, p.key) // an answer was lost
		if err != nil {
			return err
		}
		p.version = e.Version
	}
}

// shrinkIndex deletes the pages that have no needed name, or all pages. A page that it fails to
// delete stays until a sweep finds that the session has ended.
func (sess *session) shrinkIndex(ctx context.Context, all bool) {
	unlock, err := sess.lockIndex(ctx)
	if err != nil {
		return
	}
	var unused []*page
	sess.mu.Lock()
	sess.index.pages = slices.DeleteFunc(sess.index.pages, func(p *page) bool {
		if sess.evict(p); len(p.Names) > 0 && !all {
			return false
		}
		unused = append(unused, p)
		return true
	})
	sess.mu.Unlock()
	unlock()
	_ = parallel(len(unused), func(i int) error { return sess.store.delete(ctx, unused[i].key, unused[i].version) })
}

// readHeld returns the records of all held names, and perhaps others.
func (s *Store) readHeld(ctx context.Context) ([]nameState, error) {
	sessions, err := s.kv.List(ctx, sessionPrefix)
	if err != nil || len(sessions) == 0 {
		return nil, err
	}
	exists := make(map[string]bool, len(sessions))
	for _, e := range sessions {
		exists[e.Key[len(sessionPrefix):]] = true
	}
	pages, err := s.kv.List(ctx, indexPrefix)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range pages {
		var record namesRecord
		if !exists[sessionOfPage(e.Key)] {
			continue
		}
		if err := decode(e, &record); err != nil {
			return nil, err
		}
		names = append(names, record.Names...)
	}
	slices.Sort(names)
	return s.readLeases(ctx, slices.Compact(names), shareOfSet)
}
