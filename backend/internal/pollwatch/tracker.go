// Package pollwatch finds out by polling which names have become free. Drivers use it for [backend.Watcher].
package pollwatch

import "time"

// Lease is the state of a name at the store.
type Lease struct {
	// Name is the name of the lease.
	Name string
	// Token is the last fencing token of the name, 0 if the name was never used.
	Token uint64
	// Session is the id of the owner's session, empty if the name is vacant.
	Session string
	// Remaining is how long the owner's session lives unless it is renewed.
	Remaining time.Duration
	// Place is the place of the client's session in the queue of the name: 1 if it is the next owner, and 0 if it does not
	// wait or the source does not know.
	Place int
	// HeldFor is how long the owner has had the lease, or zero if the store cannot tell.
	// It is used only if Place is above zero, or the name is awaited.
	HeldFor time.Duration
}

// tracker finds each release of a name once, by comparing the state of the name with that at the last
// poll. Its zero value is ready for use. It is not safe for concurrent use.
type tracker struct{ last map[string]state }

// state is the state of a name at a poll. The token shows that a lease was acquired and released between
// two polls.
type state struct {
	held  bool
	token uint64
}

// namesToPoll returns all names, or only those that were not polled since they joined the set. joined are
// the names that have joined since the last call. The tracker forgets names that are not in names.
func (t *tracker) namesToPoll(names, joined []string, all bool) (poll []string) {
	t.forget(joined)
	before := t.last
	t.last = make(map[string]state, len(names))
	for _, name := range names {
		last, polled := before[name]
		if polled {
			t.last[name] = last
		}
		if all || !polled {
			poll = append(poll, name)
		}
	}
	return poll
}

// forget makes the next poll of names count as their first.
func (t *tracker) forget(names []string) {
	for _, name := range names {
		delete(t.last, name)
	}
}

// passedOn returns the observed names that are held with a different token than at the last update.
func (t *tracker) passedOn(leases []Lease, observed func(name string) bool) (names []string) {
	for _, l := range leases {
		if l.Session != "" && t.last[l.Name] != (state{true, l.Token}) && observed(l.Name) {
			names = append(names, l.Name)
		}
	}
	return names
}

// update stores the result of a poll, and returns the names that have become free since the last poll. A
// free name that was not polled before counts as one of them.
func (t *tracker) update(leases []Lease) (freed []string) {
	for _, l := range leases {
		last, polled := t.last[l.Name]
		// The store may have removed the record of a free name, and its token with it.
		now := state{l.Session != "", max(l.Token, last.token)}
		t.last[l.Name] = now
		if !now.held && (!polled || now != last) {
			freed = append(freed, l.Name)
		}
	}
	return freed
}
