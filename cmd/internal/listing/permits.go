package listing

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/slots"
)

// permitStatus says who holds a semaphore or a read-write lock.
type permitStatus struct {
	name    string
	kind    slots.Kind
	holders []simba.Holder
	next    simba.Holder // the first waiter
}

// findPermits separates the leases of semaphores and read-write locks from the others. A plain lock
// of the same name stays among the others, and so does a writer, which has a token like it.
func findPermits(holders []simba.Holder) (found []*permitStatus, others []simba.Holder) {
	byName := make(map[slots.Lease]*permitStatus)
	for _, h := range holders {
		l, ok := slots.ParseName(h.Name)
		if !ok || !h.Held {
			others = append(others, h)
			continue
		}
		key := slots.Lease{Name: l.Name, Kind: l.Kind}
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
	for _, h := range others {
		stem := slots.Stem(h.Name)
		byName[slots.Lease{Name: stem, Kind: slots.Permit}].noteName(h)
		byName[slots.Lease{Name: stem, Kind: slots.Read}].noteName(h)
	}
	return found, others
}

// noteName takes the full name from h, the holder of the name itself, and notes whether it is a
// writer.
func (p *permitStatus) noteName(h simba.Holder) {
	if p == nil {
		return
	}
	p.name = h.Name // a slot has only the stem
	if p.kind == slots.Read && len(p.holders) == 0 && p.next.Session == h.Session {
		p.kind, p.holders, p.next = slots.Write, []simba.Holder{h}, simba.Holder{}
	}
}

// withoutQueuesOfWriters leaves out the further leases of each writer that has its lock.
func withoutQueuesOfWriters(holders []simba.Holder) []simba.Holder {
	sessions := make(map[string]string) // by stem
	for _, h := range holders {
		sessions[slots.Stem(h.Name)] = h.Session
	}
	return slices.DeleteFunc(holders, func(h simba.Holder) bool {
		l, ok := slots.ParseName(h.Name)
		return ok && l.Kind == slots.Read && l.Slot < 0 && sessions[l.Name] == h.Session
	})
}

// withNamesOfPermits adds the name of each semaphore and read lock to holders, with one of its
// holders, before its first lease.
func (l Leases) withNamesOfPermits(holders []simba.Holder) (all []simba.Holder) {
	added := make(map[string]bool)
	for _, h := range holders {
		slot, ok := slots.ParseName(h.Name)
		if found := l.byStem[slot.Name]; ok && slot.Slot >= 0 && len(found) > 0 && !l.held[found[0].name] && !added[slot.Name] {
			first := l.PermitHolders(slot.Name)[0]
			first.Name, added[slot.Name] = slot.Name, true
			all = append(all, first)
		}
		all = append(all, h)
	}
	return all
}

// PermitHolders returns the holders of the semaphore or read-write lock with this name, in the
// order of their slots. Each has the name of its slot, except a writer, which has the name itself.
func (l Leases) PermitHolders(name string) (holders []simba.Holder) {
	for _, p := range l.byStem[slots.Stem(name)] {
		holders = append(holders, p.holders...)
	}
	slices.SortFunc(holders, func(a, b simba.Holder) int {
		return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name))
	})
	return holders
}

// writePermits writes a line for each semaphore and read-write lock.
func writePermits(w io.Writer, found []*permitStatus) error {
	modes := map[slots.Kind]string{slots.Permit: "semaphore", slots.Read: "shared"}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "LOCK\tMODE\tHELD\tHOLDERS\tNEXT")
	for _, p := range found {
		mode := modes[p.kind]
		if p.kind == slots.Read && len(p.holders) == 0 { // a reader has the queue only for a moment
			mode = "exclusive"
		}
		fmt.Fprintf(t, "%s\t%s\t%d\t%s\t%s\n", p.name, mode, len(p.holders), cmp.Or(joinLabels(p.holders), "-"), cmp.Or(Printable(p.next.Label), "-"))
	}
	return t.Flush()
}

// joinLabels returns the labels of the first few holders.
func joinLabels(holders []simba.Holder) string {
	const mostLabels = 8
	var labels []string
	for _, h := range holders {
		labels = append(labels, Printable(h.Label))
	}
	if len(labels) > mostLabels {
		labels = append(labels[:mostLabels], "...")
	}
	return strings.Join(labels, ", ")
}
