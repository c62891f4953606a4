package listing

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/group"
)

// Group says how many partitions of a group, or jobs of a set, each member owns.
type Group struct {
	name    string
	owned   []simba.Holder
	members []*memberStatus
}

type memberStatus struct {
	session, label string
	owned          int
}

// findGroups separates the leases of groups from the others. A group is one that has members. Package group lists the
// names of its leases.
func findGroups(holders []simba.Holder) (groups []*Group, others []simba.Holder) {
	byName := make(map[string]*Group)
	for _, h := range holders {
		if l, ok := group.ParseName(h.Name); ok && l.Role == group.RoleSeat && byName[l.Group] == nil {
			byName[l.Group] = &Group{name: l.Group}
			groups = append(groups, byName[l.Group])
		}
	}
	for _, h := range holders {
		l, ok := group.ParseName(h.Name)
		g := byName[l.Group]
		switch {
		case !ok || g == nil:
			others = append(others, h)
		case l.Role == group.RolePartition:
			g.add(h)
		case l.Role == group.RoleSeat:
			g.member(h)
		}
	}
	slices.SortFunc(groups, func(a, b *Group) int { return cmp.Compare(a.name, b.name) })
	return groups, others
}

// FindGroup returns the group with this name, or nil if there is none or a lease has the name.
func FindGroup(holders []simba.Holder, name string) *Group {
	if l := Arrange(holders); l.Resolve(name) == KindGroup {
		return l.Members(name)
	}
	return nil
}

// Owned returns the number of partitions or jobs that have an owner.
func (g *Group) Owned() int { return len(g.owned) }

// Owners returns the holders of the partitions or jobs.
func (g *Group) Owners() []simba.Holder { return g.owned }

func (g *Group) add(h simba.Holder) {
	g.owned = append(g.owned, h)
	g.member(h).owned++
}

// member returns the member that holds a lease of the group.
func (g *Group) member(h simba.Holder) *memberStatus {
	for _, m := range g.members {
		if m.session == h.Session {
			return m
		}
	}
	m := &memberStatus{session: h.Session, label: Printable(h.Label)}
	g.members = append(g.members, m)
	return m
}

// writeGroups writes a line for each group.
func writeGroups(w io.Writer, header string, groups []*Group) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, header)
	for _, g := range groups {
		fmt.Fprintf(t, "%s\t%d\t%v\n", g.name, g.Owned(), g)
	}
	return t.Flush()
}

// String lists the members with the number of their partitions.
func (g *Group) String() string {
	slices.SortFunc(g.members, func(a, b *memberStatus) int {
		return cmp.Or(cmp.Compare(a.label, b.label), cmp.Compare(a.session, b.session))
	})
	var members []string
	for _, m := range g.members {
		members = append(members, fmt.Sprintf("%s: %d", m.label, m.owned))
	}
	return strings.Join(members, ", ")
}

// withoutMemberFlags removes the leases GROUP:N.WORD, which a script could take for partitions.
func withoutMemberFlags(holders []simba.Holder) []simba.Holder {
	hasMembers := make(map[string]bool)
	for _, h := range holders {
		if l, ok := group.ParseName(h.Name); ok && l.Role == group.RoleSeat {
			hasMembers[l.Group] = true
		}
	}
	return slices.DeleteFunc(holders, func(h simba.Holder) bool {
		l, ok := group.ParseName(h.Name)
		return ok && hasMembers[l.Group] && strings.Contains(h.Name[len(l.Group):], ".")
	})
}

// WriteMoves writes the partitions whose owners have changed, and updates owners.
func (s Format) WriteMoves(w io.Writer, groupName string, owners map[string]simba.Holder, holders []simba.Holder) error {
	partitions := slices.DeleteFunc(slices.Clone(holders), func(h simba.Holder) bool {
		l, ok := group.ParseName(h.Name)
		return !ok || l.Group != groupName || l.Role != group.RolePartition
	})
	return s.WriteChanges(w, owners, partitions)
}

// WriteChanges writes the leases whose holders differ from owners, and updates owners.
func (s Format) WriteChanges(w io.Writer, owners map[string]simba.Holder, holders []simba.Holder) error {
	now := time.Now()
	held := make(map[string]bool)
	for _, h := range holders {
		held[h.Name] = true
		if last := owners[h.Name]; last.Session == h.Session && last.Token == h.Token {
			continue
		}
		owners[h.Name] = h
		if err := s.WriteEvent(w, now, h); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(owners)) {
		if owners[name].Held && !held[name] {
			owners[name] = simba.Holder{Name: name}
			if err := s.WriteEvent(w, now, owners[name]); err != nil {
				return err
			}
		}
	}
	return nil
}
