// Package lockindex knows which kinds of locks a client holds for each name.
//
// A plain lock excludes neither permits nor read locks of its name. A program that holds both at the
// same time probably expects that it does, so the client refuses the second one (R68).
package lockindex

// A Lock is an acquired lock, permit or read lock.
type Lock interface {
	comparable
	// Holds reports whether it still has a valid term for name.
	Holds(name string) bool
}

// An Index has the locks of a client by name. Its zero value is empty. It is not safe for concurrent use.
type Index[L Lock] struct {
	plain  map[string]L              // the latest of each name
	shared map[string]map[L]struct{} // the permits and read locks
}

// AddPlain makes l the latest plain lock of name.
func (x *Index[L]) AddPlain(name string, l L) {
	if x.plain == nil {
		x.plain = make(map[string]L)
	}
	x.plain[name] = l
}

// AddShared adds a permit or a read lock of name.
func (x *Index[L]) AddShared(name string, l L) {
	if x.shared == nil {
		x.shared = make(map[string]map[L]struct{})
	}
	if x.shared[name] == nil {
		x.shared[name] = make(map[L]struct{})
	}
	x.shared[name][l] = struct{}{}
}

// Remove removes l from name. A later lock of that name stays.
func (x *Index[L]) Remove(name string, l L) {
	if x.plain[name] == l {
		delete(x.plain, name)
	}
	if delete(x.shared[name], l); len(x.shared[name]) == 0 {
		delete(x.shared, name)
	}
}

// Plain returns the latest plain lock of name.
func (x *Index[L]) Plain(name string) (l L, ok bool) {
	l, ok = x.plain[name]
	return l, ok
}

// Len returns the number of entries, for tests of leaks.
func (x *Index[L]) Len() int { return len(x.plain) + len(x.shared) }

// Clash returns why the client must not get a further lock of name, or "".
func (x *Index[L]) Clash(name string, isShared bool) (why string) {
	const advice = ", and a plain lock excludes neither permits nor read locks; use different names, or the write lock of RWLock"
	if isShared {
		if l, ok := x.plain[name]; ok && l.Holds(name) {
			return "this client holds a plain lock of it" + advice
		}
		return ""
	}
	for l := range x.shared[name] {
		if l.Holds(name) {
			return "this client holds a permit or a read lock of it" + advice
		}
	}
	return ""
}
