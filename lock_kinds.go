package simba

import (
	"slices"

	"github.com/simba-go/simba/internal/slots"
)

// A plain lock excludes neither permits nor read locks of its name. A program that holds both at the
// same time probably expects that it does, so the client refuses the second one (R68).

// sharedLocks has the permits and read locks of a client, by name. The client's mutex guards it.
type sharedLocks map[string]map[*Locks]struct{}

func (s sharedLocks) add(l *Locks) {
	if s[l.names[0]] == nil {
		s[l.names[0]] = make(map[*Locks]struct{})
	}
	s[l.names[0]][l] = struct{}{}
}

func (s sharedLocks) remove(l *Locks) {
	if delete(s[l.names[0]], l); len(s[l.names[0]]) == 0 {
		delete(s, l.names[0])
	}
}

// isShared reports whether l is a permit or a read lock.
func (l *Locks) isShared() bool {
	return l.permitKind() == slots.Permit || l.permitKind() == slots.Read
}

// holds reports whether l, which may be nil, has a valid term of the lease name.
func (l *Locks) holds(name string) bool {
	return l != nil && slices.ContainsFunc(l.terms, func(t *Term) bool { return t.Name() == name && t.Valid() })
}

// checkKinds returns a [*NameError] if the client holds a name of l in a way that does not go together
// with l. It needs the client's mutex.
func (c *Client) checkKinds(l *Locks) error {
	const advice = ", and a plain lock excludes neither permits nor read locks; use different names, or the write lock of RWLock"
	switch {
	case l.isShared() && c.locks[l.names[0]].holds(l.names[0]):
		return &NameError{Name: l.names[0], Why: "this client holds a plain lock of it" + advice}
	case l.permitKind() != "":
		return nil
	}
	for _, name := range l.names {
		for other := range c.shared[name] {
			if other.terms[0].Valid() {
				return &NameError{Name: name, Why: "this client holds a permit or a read lock of it" + advice}
			}
		}
	}
	return nil
}
