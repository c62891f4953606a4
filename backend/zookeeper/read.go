package zookeeper

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
)

// nameState is the state of a name at one server, which may be slightly out of date.
type nameState struct {
	name    string
	exists  bool           // the name has a node
	entries []entry        // in order
	ended   []entry        // removed from entries, because their sessions have ended
	holder  backend.Holder // the session of the first entry, if it is alive
}

// view reads names over one client.
type view struct {
	store       *Store
	client      *client
	tokenBase   uint64                                                     // see namespaceInfo.tokenBase; needed only for tokens
	readSession func(ctx context.Context, id string) (*sessionData, error) // returns nil if the session has ended
}

// view returns a view for a client without a session.
func (s *Store) view(cl *client, tokenBase uint64) view {
	return view{s, cl, tokenBase, func(ctx context.Context, id string) (*sessionData, error) { return s.readSession(ctx, cl, id, false) }}
}

// readNames reads the state of names. It reads the sessions after the names: if the session of an entry then does not exist, it has ended
// for good.
func (v view) readNames(ctx context.Context, names []string) ([]nameState, error) {
	states, err := v.readEntries(ctx, names)
	if err != nil {
		return nil, err
	}
	return states, v.findHolders(ctx, states)
}

// readEntries reads the entries of names, but not their sessions; see findHolders.
func (v view) readEntries(ctx context.Context, names []string) ([]nameState, error) {
	states := make([]nameState, len(names))
	return states, parallel(len(names), func(i int) (err error) {
		states[i], err = v.readName(ctx, names[i])
		return err
	})
}

func (v view) readName(ctx context.Context, name string) (nameState, error) {
	state := nameState{name: name, holder: backend.Holder{Name: name}}
	type children struct {
		nodes []string
		stat  *zk.Stat
	}
	c, err := do(ctx, v.client, func(c *zk.Conn) (children, error) {
		nodes, stat, err := c.Children(v.store.tree.lease(name))
		return children{nodes, stat}, err
	})
	if errors.Is(err, zk.ErrNoNode) {
		return state, nil
	}
	if err != nil {
		return state, err
	}
	state.exists = true
	for _, node := range c.nodes {
		e := parseEntry(node)
		if e.token, err = tokenOf(v.tokenBase, c.stat.Czxid, e.number); err != nil {
			return state, err
		}
		state.entries = append(state.entries, e)
	}
	slices.SortFunc(state.entries, compareEntries)
	return state, nil
}

// findHolders reads the sessions of the first entries, and sets the holders.
func (v view) findHolders(ctx context.Context, states []nameState) error {
	var ids []string
	for _, state := range states {
		if len(state.entries) > 0 {
			ids = append(ids, state.entries[0].session)
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	sessions := make([]*sessionData, len(ids))
	err := parallel(len(ids), func(i int) (err error) {
		sessions[i], err = v.readSession(ctx, ids[i])
		return err
	})
	if err != nil {
		return err
	}
	for i := range states {
		state := &states[i]
		if len(state.entries) == 0 {
			continue
		}
		first := state.entries[0]
		k, _ := slices.BinarySearch(ids, first.session)
		if r := sessions[k]; r != nil {
			state.holder = backend.Holder{Name: state.name, Held: true, Session: first.session, Label: r.Label, Token: first.token}
			state.holder.Remaining = r.duration()
		}
	}
	return nil
}

// end moves entries to state.ended.
func (state *nameState) end(ended func(entry) bool) {
	state.entries = slices.DeleteFunc(state.entries, func(e entry) bool {
		if ended(e) {
			state.ended = append(state.ended, e)
			return true
		}
		return false
	})
}

// find returns the index of the first entry of a session, or -1.
func (state *nameState) find(session string) int {
	return slices.IndexFunc(state.entries, func(e entry) bool { return e.session == session })
}

// aliveSessions returns the ids of all sessions that are alive.
func (s *Store) aliveSessions(ctx context.Context, cl *client) (map[string]bool, error) {
	ids, err := childNodes(ctx, cl, s.tree.sessions())
	alive := make(map[string]bool, len(ids))
	for _, id := range ids {
		alive[id] = true
	}
	return alive, err
}

// readSession reads the node of a session. With watch, there is an event when the session ends.
func (s *Store) readSession(ctx context.Context, cl *client, id string, watch bool) (*sessionData, error) {
	data, found, err := readNode(ctx, cl, s.tree.session(id), watch)
	if err != nil || !found {
		return nil, err
	}
	r := &sessionData{}
	if err := json.Unmarshal(data, r); err != nil {
		return nil, fmt.Errorf("the node %s has invalid data: %w", s.tree.session(id), err)
	}
	return r, nil
}

// Inspect implements [backend.Driver].
func (s *Store) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	states, err := s.inspectNames(ctx, names)
	if err != nil {
		return nil, s.wrapErr(err)
	}
	holders := make([]backend.Holder, 0, len(states))
	for _, state := range states {
		if state.holder.Held || len(names) > 0 {
			holders = append(holders, state.holder)
		}
	}
	return holders, nil
}

func (s *Store) inspectNames(ctx context.Context, names []string) ([]nameState, error) {
	r, err := s.reader(ctx)
	if err != nil {
		return nil, err
	}
	err = syncServer(ctx, r.client, s.tree.root)
	if errors.Is(err, zk.ErrNoNode) { // an operator has deleted the namespace
		return vacantStates(names), nil
	}
	if err != nil {
		return nil, err
	}
	root, err := s.readNamespace(ctx, r.client)
	if err != nil {
		return nil, err
	}
	v := s.view(r.client, root.tokenBase())
	if len(names) > maxParallel {
		return v.readSparse(ctx, names)
	}
	if len(names) == 0 {
		if names, err = childNodes(ctx, r.client, s.tree.leases()); err != nil {
			return nil, err
		}
		slices.Sort(names)
	}
	return v.readNames(ctx, names)
}

// listedPerRead is how many names a list may have for each read that it can save.
const listedPerRead = 20

// readSparse does what readNames does, for many names of which few may exist, such as the seats of a
// group. Unless the namespace has far more names, it lists them, and reads only those that exist.
func (v view) readSparse(ctx context.Context, names []string) ([]nameState, error) {
	parent, err := exists(ctx, v.client, v.store.tree.leases())
	if err != nil {
		return nil, err
	}
	if parent != nil && int(parent.NumChildren) > listedPerRead*len(names) {
		return v.readNames(ctx, names)
	}
	existing, err := childNodes(ctx, v.client, v.store.tree.leases())
	if err != nil {
		return nil, err
	}
	slices.Sort(existing)
	states := vacantStates(names)
	err = parallel(len(names), func(i int) (err error) {
		if _, found := slices.BinarySearch(existing, names[i]); found {
			states[i], err = v.readName(ctx, names[i])
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return states, v.findHolders(ctx, states)
}

// vacantStates returns the state of names that have no node.
func vacantStates(names []string) []nameState {
	states := make([]nameState, len(names))
	for i, name := range names {
		states[i] = nameState{name: name, holder: backend.Holder{Name: name}}
	}
	return states
}
