package etcd

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/backend"
)

// Watch implements [backend.Watcher]. For each name for which the client's session waits, it watches the entry ahead. For any other or observed name, it watches all
// entries. One more watch reports the end of sessions.
func (s *Store) Watch(ctx context.Context, set *backend.NameSet, vacated func(names ...string)) error {
	for {
		err := s.watch(ctx, set, vacated)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return s.wrapErr(err)
		}
	}
}

// watchTimeout limits the requests of Watch, whose context has no deadline.
const watchTimeout = 10 * time.Second

// watch is a call of Watch, while the client has the same session.
type watch struct {
	store   *Store
	stream  clientv3.Watcher
	set     *backend.NameSet
	session *session // the client's, nil if it has none
	vacated func(names ...string)
	names   map[string]*watchedName
	events  chan event
	running sync.WaitGroup
}

// watchedName is a name of the set.
type watchedName struct {
	key    string // that of the entry ahead, or the beginning of all keys of the name, or the key of the session's own entry. "" if the name is new
	owner  string // the session of that entry, or that of the first entry
	cancel context.CancelFunc
}

// event says that entries of a name were deleted, or that sessions have ended.
type event struct {
	name     string // "" for the end of sessions
	sessions []string
	err      error
}

func (s *Store) watch(ctx context.Context, set *backend.NameSet, vacated func(names ...string)) (err error) {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	w := &watch{store: s, set: set, vacated: vacated, names: make(map[string]*watchedName), events: make(chan event)}
	// A stream keeps the token with which it began, so each watch has its own, and ends with it.
	w.stream = clientv3.NewWatcher(s.client)
	defer w.stream.Close()
	if s.login != nil {
		defer context.AfterFunc(s.login.token.Load().current, cancel)()
	}
	defer w.running.Wait()
	defer cancel() // ends the watches
	id := set.Session()
	s.mu.Lock()
	w.session = s.sessions[id]
	s.mu.Unlock()
	var changed chan struct{}
	if w.session != nil {
		changed = w.session.changed
	}
	from, err := w.revision(ctx)
	if err != nil {
		return err
	}
	s.mu.Lock()
	if s.watches == nil {
		s.watches = make(map[*watch]context.CancelFunc)
	}
	s.watches[w] = cancel
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.watches[w] == nil { // the error is caused by restartWatches
			err = nil
		}
		delete(s.watches, w)
	}()
	w.start(ctx, "", s.keys.sessions(), from, clientv3.WithPrefix())
	for serial := uint64(0); ; {
		joined, latest, updated := set.Joined(serial)
		serial = latest
		if set.Session() != id {
			return nil
		}
		if err := w.update(ctx, joined); err != nil {
			return err
		}
		if err := w.handleEvents(ctx, updated, changed); err != nil || ctx.Err() != nil {
			return err
		}
	}
}

// handleEvents returns when the set or the session has changed. An event alone needs no update,
// which goes through all names.
func (w *watch) handleEvents(ctx context.Context, updated, changed <-chan struct{}) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-updated:
			return nil
		case <-changed:
			return nil
		case e := <-w.events:
			if err := w.handle(ctx, w.withWaiting(e)); err != nil {
				return err
			}
		}
	}
}

// withWaiting returns an event together with those that wait, so that they share one report.
func (w *watch) withWaiting(first event) []event {
	events := []event{first}
	for len(events) < backend.MaxBatch {
		select {
		case e := <-w.events:
			events = append(events, e)
		default:
			return events
		}
	}
	return events
}

// restartWatches makes each watch open a new stream. The old one may lead to a silent member, which
// gRPC notices only after more than ten seconds.
func (s *Store) restartWatches() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, cancel := range s.watches {
		cancel()
	}
	clear(s.watches)
}

// revision returns the next revision of the store.
func (w *watch) revision(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	_, header, err := w.store.read(ctx, clientv3.OpGet(w.store.keys.clock()))
	if err != nil {
		return 0, err
	}
	return header.Revision + 1, nil
}

// fromNow lets a watch begin at the member's current revision. A read must follow, for earlier changes.
const fromNow = 0

// start watches the deletion of a key, from a revision on. The events are for name. It returns when
// the member has created the watch.
func (w *watch) start(ctx context.Context, name, key string, from int64, options ...clientv3.OpOption) context.CancelFunc {
	ctx, cancel := context.WithCancel(ctx)
	sessions := w.store.keys.sessions()
	deleted := w.stream.Watch(ctx, key, append(options, clientv3.WithFilterPut(), clientv3.WithRev(from))...)
	w.running.Go(func() {
		for open := true; open; {
			var resp clientv3.WatchResponse
			resp, open = <-deleted
			if ctx.Err() != nil {
				return // the watch was cancelled
			}
			e := event{name: name, err: resp.Err()}
			if !open {
				e.err = errors.New("a watch has ended")
			}
			for _, d := range resp.Events {
				if id, ok := strings.CutPrefix(string(d.Kv.Key), sessions); ok {
					e.sessions = append(e.sessions, id)
				}
			}
			select {
			case w.events <- e:
			case <-ctx.Done():
				return
			}
		}
	})
	return cancel
}

// update watches the names in the set. It reports those of the joined names that are free, or that the client's session owns.
func (w *watch) update(ctx context.Context, joined []string) error {
	for name, watched := range w.names {
		if !w.set.Has(name) {
			watched.cancel()
			delete(w.names, name)
		}
	}
	for _, name := range joined {
		if watched := w.names[name]; watched != nil {
			watched.cancel() // it has left the set and joined it again
		}
		w.names[name] = &watchedName{cancel: func() {}}
	}
	var owned, others []string
	waiting := make(map[string]nameState)
	for name, watched := range w.names {
		var state nameState
		if w.session != nil && !w.set.Observed(name) {
			state = w.session.state(name)
		}
		key := w.store.keys.entries(name)
		if state.entry.key != "" {
			key = cmp.Or(state.ahead.key, state.entry.key)
		}
		if key == watched.key {
			continue
		}
		isNew := watched.key == ""
		watched.cancel()
		watched.key, watched.owner = key, state.ahead.session
		switch {
		case state.waits():
			waiting[name] = state
		case state.entry.key == "":
			others = append(others, name)
		case isNew:
			owned = append(owned, name)
		}
	}
	w.report(owned)
	if err := w.watchAhead(ctx, waiting); err != nil {
		return err
	}
	for _, name := range others {
		w.names[name].cancel = w.start(ctx, name, w.store.keys.entries(name), fromNow, clientv3.WithPrefix())
	}
	return w.check(ctx, others)
}

// maxFromHistory is the largest number of watches that begin together at an earlier revision, which
// saves a read. For as long as such watches arrive, the member reads all later changes ten times a
// second, and blocks writes meanwhile. Many would cost the square of their number.
const maxFromHistory = 16

// watchAhead watches the entries ahead of the session, which waits for the names in these states.
func (w *watch) watchAhead(ctx context.Context, waiting map[string]nameState) error {
	if len(waiting) <= maxFromHistory {
		for name, state := range waiting {
			w.names[name].cancel = w.start(ctx, name, state.ahead.key, state.revision+1)
		}
		return nil
	}
	for names := range slices.Chunk(slices.Collect(maps.Keys(waiting)), maxReads) {
		for _, name := range names {
			w.names[name].cancel = w.start(ctx, name, waiting[name].ahead.key, fromNow)
		}
		if err := w.checkAhead(ctx, names, waiting); err != nil {
			return err
		}
	}
	return nil
}

// checkAhead reports those of the names whose entry ahead is gone.
func (w *watch) checkAhead(ctx context.Context, names []string, states map[string]nameState) error {
	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	gets := make([]clientv3.Op, len(names))
	for i, name := range names {
		gets[i] = getKnownAhead(states[name])
	}
	answers, _, err := w.store.read(ctx, gets...)
	var moved []string
	for i, answer := range answers {
		if len(answer.Kvs) == 0 {
			moved = append(moved, names[i])
		}
	}
	w.report(moved)
	return err
}

func (w *watch) report(names []string) {
	if len(names) > 0 {
		w.vacated(names...)
	}
}

// check reports those of the names that are free or observed.
func (w *watch) check(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	entries, err := w.store.readFirst(ctx, names)
	if err != nil {
		return err
	}
	owners, err := w.store.readOwners(ctx, entries)
	if err != nil {
		return err
	}
	var free []string
	for i, name := range names {
		w.names[name].owner = entries[i].session
		if owners[entries[i].session] == nil || w.set.Observed(name) {
			free = append(free, name)
		}
	}
	w.report(free)
	return nil
}

// handle reports names after events.
func (w *watch) handle(ctx context.Context, events []event) error {
	affected := make(map[string]bool)
	for _, e := range events {
		switch {
		case e.err != nil:
			return e.err
		case e.name != "":
			affected[e.name] = true
		default:
			for name, watched := range w.names {
				if slices.Contains(e.sessions, watched.owner) {
					affected[name] = true
				}
			}
		}
	}
	var called, others []string
	for name := range affected {
		switch watched := w.names[name]; {
		case watched == nil: // it has left the set
		case watched.key == w.store.keys.entries(name):
			others = append(others, name)
		default:
			called = append(called, name)
		}
	}
	w.report(called)
	return w.check(ctx, others)
}
