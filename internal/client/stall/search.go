package stall

import (
	"cmp"
	"slices"

	"github.com/simba-go/simba/term"
)

// heldBy is a holder with the result of its Terms, which is not empty.
type heldBy struct {
	Holder
	terms []*term.Term
}

// workIndex says who holds each term, and what the work under it has started. It is built for a batch
// of stalls, so that work without a watchdog pays nothing. Its user holds the client's mutex.
type workIndex struct {
	all         []heldBy
	groups      []Group
	owners      map[*term.Term]Holder
	overrunning map[string]Holder       // by name; see IsOverrunning
	byFunction  map[*term.Term][]heldBy // what the functions under a term have started
	byContext   map[*term.Term][]heldBy // what was started with a term's context; nil until needed
}

// findWork sets the owner and the parts of each stall.
func (m *Monitor) findWork(stalls []*stall) {
	m.Mutex.Lock()
	defer m.Mutex.Unlock()
	x := m.indexWork()
	for _, s := range stalls {
		s.owner = x.ownerOf(s.term)
		if term.HasStalled(s.term) { // otherwise it has just returned, and the next run may have begun
			s.parts = x.partsOf(s.term, s.owner)
		}
	}
}

func (m *Monitor) indexWork() *workIndex {
	x := &workIndex{
		owners:      make(map[*term.Term]Holder),
		overrunning: make(map[string]Holder),
		byFunction:  make(map[*term.Term][]heldBy),
	}
	for r, from := range m.Registry.All() {
		if g, ok := r.(Group); ok {
			x.groups = append(x.groups, g)
		}
		if e, ok := r.(Election); ok && e.IsOverrunning() {
			x.overrunning[e.Name()] = e
		}
		h, ok := r.(Holder)
		if !ok {
			continue
		}
		held := heldBy{h, h.Terms()}
		if len(held.terms) == 0 {
			continue
		}
		x.all = append(x.all, held)
		for _, t := range held.terms {
			x.owners[t] = h
		}
		for f := from.Function; f != nil; f = f.Outer() {
			if f.IsActive() {
				t := cmp.Or(f.Leads, f.Lock)
				x.byFunction[t] = append(x.byFunction[t], held)
			}
		}
	}
	return x
}

// ownerOf returns the holder of t, or nil.
func (x *workIndex) ownerOf(t *term.Term) Holder {
	if h := cmp.Or(x.owners[t], x.overrunning[t.Name()]); h != nil {
		return h
	}
	for _, g := range x.groups {
		if e, ok := g.ElectionOf(t); ok && (slices.Contains(e.Terms(), t) || e.IsOverrunning()) {
			return e
		}
	}
	return nil
}

// partsOf returns the holders that the work under t has started, and those that were started with the
// contexts of their terms.
func (x *workIndex) partsOf(t *term.Term, owner Holder) (parts []heldBy) {
	seen := map[Holder]bool{owner: true}
	add := func(found []heldBy) {
		for _, held := range found {
			if !seen[held.Holder] {
				seen[held.Holder] = true
				parts = append(parts, held)
			}
		}
	}
	add(x.byFunction[t])
	add(x.startedWithContextOf(t))
	// The loop must also visit the parts that it adds, which range would not. In a chain of locks
	// that is longer than term.maxNesting, a context no longer leads back to t, only to a part.
	for i := 0; i < len(parts); i++ {
		for _, inner := range parts[i].terms {
			add(x.startedWithContextOf(inner))
		}
	}
	return parts
}

func (x *workIndex) startedWithContextOf(t *term.Term) []heldBy {
	if !term.HasWorkContext(t) {
		return nil
	}
	if x.byContext == nil {
		x.byContext = make(map[*term.Term][]heldBy)
		for _, held := range x.all {
			for scope := range term.Scopes(held.CallContext()) {
				if t, ok := scope.(*term.Term); ok {
					x.byContext[t] = append(x.byContext[t], held)
				}
			}
		}
	}
	return x.byContext[t]
}
