package etcd

import (
	"maps"
	"slices"
)

// nameState is what a session knows about a name of which it has an entry, or may have one. Only its own calls create entries, so there is a
// nameState for each of them.
type nameState struct {
	calls    int   // running calls that may change the entry
	unclear  int   // the number of the last request without an answer, 0 if the entry is known
	revision int64 // of the store when the rest was read
	entry    entry // of the session, or none
	ahead    entry // the entry before it, without its token; none if the session owns the name
}

// owned returns the entry if the session owns the name.
func (state nameState) owned() entry {
	if state.ahead.key == "" {
		return state.entry
	}
	return entry{}
}

func (state nameState) waits() bool { return state.ahead.key != "" }

// state returns a copy of what the session knows about a name.
func (sess *session) state(name string) nameState {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if state := sess.names[name]; state != nil {
		return *state
	}
	return nameState{}
}

// begin records the start of a call that may change the entries of names. end must follow.
func (sess *session) begin(names []string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	for _, name := range names {
		state := sess.names[name]
		if state == nil {
			state = &nameState{revision: sess.seen.Load()} // a slow read must not bring back an entry that was deleted
			sess.names[name] = state
		}
		state.calls++
	}
}

// end records the end of a call.
func (sess *session) end(names []string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	for _, name := range names {
		sess.names[name].calls--
		sess.update(name)
	}
}

// markUnclear records that a request had no answer. It may still be executed.
func (sess *session) markUnclear(names []string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.lost++
	for _, name := range names {
		sess.names[name].unclear = sess.lost
		sess.update(name)
	}
}

// unclearNames returns the names whose entries must be read, with the numbers of the requests without an answer.
func (sess *session) unclearNames() map[string]int {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	unclear := make(map[string]int)
	for name := range sess.unsettled {
		if number := sess.names[name].unclear; number != 0 {
			unclear[name] = number
		}
	}
	return unclear
}

// markClear records that the entries of names were read after the requests with these numbers could not be executed any more.
func (sess *session) markClear(unclear map[string]int) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	for name, number := range unclear {
		if state := sess.names[name]; state != nil && state.unclear == number {
			state.unclear = 0
			sess.update(name)
		}
	}
}

// update removes the state of a name without an entry, and records whether each renewal must read the name. The caller holds the lock.
func (sess *session) update(name string) {
	state := sess.names[name]
	if state.unclear != 0 || state.waits() {
		sess.unsettled[name] = true
	} else {
		delete(sess.unsettled, name)
	}
	if state.calls == 0 && state.unclear == 0 && state.entry.key == "" {
		delete(sess.names, name)
	}
}

// learn records the session's entry of a name, and the one before it, as they were at a revision of the store.
func (sess *session) learn(name string, revision int64, own, ahead entry) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	state := sess.names[name]
	if state == nil || revision < state.revision {
		return // a later request had its answer before
	}
	if own.key == "" {
		ahead = entry{} // the session does not wait any more
	}
	if own.key != "" && own != state.entry && own.revision < state.revision {
		sess.restored.Store(true) // the session has deleted this entry, and it is back
	}
	before := state.owned()
	state.revision, state.entry, state.ahead = revision, own, ahead
	if state.owned() != before {
		sess.version++
	}
	sess.update(name)
	select {
	case sess.changed <- struct{}{}:
	default:
	}
}

// allNames returns the names of which the session may have an entry. If unsettled is true, it returns only those that each renewal must read.
func (sess *session) allNames(unsettled bool) []string {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if unsettled {
		return slices.Collect(maps.Keys(sess.unsettled))
	}
	return slices.Collect(maps.Keys(sess.names))
}
