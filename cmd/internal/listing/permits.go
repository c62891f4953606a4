package listing

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/permit"
)

// permitStatus says who holds a semaphore or a read-write lock.
type permitStatus struct {
	name    string
	kind    permit.Kind
	holders []simba.Holder
	next    simba.Holder // the first waiter
}

// hasName also accepts a long name of which p knows only the stem, as for an unordered semaphore.
func (p *permitStatus) hasName(name string) bool {
	return p.name == name || p.name == permit.Stem(name)
}

// findPermits separates the leases of semaphores and read-write locks from the others. A plain lock
// of the same name stays among the others.
func findPermits(holders []simba.Holder) (found []*permitStatus, others []simba.Holder) {
	byName := make(map[permit.Lease]*permitStatus)
	for _, h := range holders {
		l, ok := permit.ParseName(h.Name)
		if !ok || !h.Held {
			others = append(others, h)
			continue
		}
		key := permit.Lease{Name: l.Name, Kind: l.Kind}
		if byName[key] == nil {
			byName[key] = &permitStatus{name: l.Name, kind: l.Kind}
			found = append(found, byName[key])
		}
		if p := byName[key]; l.Slot >= 0 {
			p.holders = append(p.holders, h)
		} else if strings.HasSuffix(h.Name, ".queue") {
			p.next = h
		}
	}
	return found, slices.DeleteFunc(others, func(h simba.Holder) bool {
		stem := permit.Stem(h.Name)
		return byName[permit.Lease{Name: stem, Kind: permit.Slot}].claim(h) || byName[permit.Lease{Name: stem, Kind: permit.Read}].claim(h)
	})
}

// claim reports whether h, the holder of the name itself, is one of the holders of p.
func (p *permitStatus) claim(h simba.Holder) bool {
	if p == nil {
		return false
	}
	p.name = h.Name // a slot has only the stem
	switch {
	case p.kind == permit.Read && len(p.holders) == 0 && p.next.Session == h.Session:
		p.kind, p.holders, p.next = permit.Write, []simba.Holder{h}, simba.Holder{}
	case !slices.ContainsFunc(p.holders, func(o simba.Holder) bool { return o.Session == h.Session }):
		// The first waiter has taken its slot, and waits for a plain lock.
		p.holders = slices.DeleteFunc(p.holders, func(o simba.Holder) bool { return o.Session == p.next.Session })
		return false
	}
	return true
}

// PermitHolders returns the holders of the semaphore or read-write lock with this name, in the
// order of their slots. Each has the name of its slot, except a writer, which has the name itself.
func (l Leases) PermitHolders(name string) (holders []simba.Holder) {
	for _, p := range l.byStem[permit.Stem(name)] {
		holders = append(holders, p.holders...)
	}
	slices.SortFunc(holders, func(a, b simba.Holder) int {
		return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name))
	})
	return holders
}

// writePermits writes a line for each semaphore and read-write lock.
func writePermits(w io.Writer, found []*permitStatus) error {
	const mostLabels = 8
	modes := map[permit.Kind]string{permit.Slot: "semaphore", permit.Read: "shared", permit.Write: "exclusive"}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "LOCK\tMODE\tHELD\tHOLDERS\tNEXT")
	for _, p := range found {
		var labels []string
		for _, h := range p.holders {
			labels = append(labels, Printable(h.Label))
		}
		if len(labels) > mostLabels {
			labels = append(labels[:mostLabels], "...")
		}
		fmt.Fprintf(t, "%s\t%s\t%d\t%s\t%s\n", p.name, modes[p.kind], len(p.holders), cmp.Or(strings.Join(labels, ", "), "-"), cmp.Or(Printable(p.next.Label), "-"))
	}
	return t.Flush()
}
