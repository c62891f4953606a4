package listing

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/job"
)

// WriteStatusJSON writes the holders of names, or without names those of all leases, as an array.
func (s Format) WriteStatusJSON(w io.Writer, names []string, holders []simba.Holder) error {
	if len(names) == 0 {
		holders = withoutMemberFlags(holders)
	}
	return s.writeArray(w, holders)
}

// WriteStatus writes the holders of names, or without names those of all leases, as tables. It
// finds the leases of groups, semaphores and read-write locks in all.
func (s Format) WriteStatus(w io.Writer, names []string, holders, all []simba.Holder) (err error) {
	groups, leases := findGroups(all)
	permits, leases := findPermits(leases)
	if len(names) > 0 {
		groups = slices.DeleteFunc(groups, func(g *Group) bool { return !slices.Contains(names, g.name) })
		permits = slices.DeleteFunc(permits, func(p *permitStatus) bool { return !slices.Contains(names, p.name) })
		leases = slices.DeleteFunc(withRunningKeys(holders, leases), func(h simba.Holder) bool {
			return isFree(h) && slices.ContainsFunc(groups, func(g *Group) bool { return g.name == h.Name }) ||
				slices.ContainsFunc(permits, func(p *permitStatus) bool { return p.name == h.Name && (isFree(h) || p.claim(h)) })
		})
	}
	rows := rowsOf(leases)
	if len(names) == 0 {
		rows = foldReserved(leases, all)
	}
	if len(groups)+len(permits)+len(rows) == 0 {
		_, err := fmt.Fprintln(w, "No lease is held.")
		return err
	}
	if len(rows) > 0 {
		err = s.writeTable(w, rows)
	}
	if len(permits) > 0 {
		err = errors.Join(err, writePermits(w, permits))
	}
	if len(groups) > 0 {
		err = errors.Join(err, writeGroups(w, groups))
	}
	return err
}

// withRunningKeys adds the leases under which simba once runs keys of the holders' names. They
// replace a name that is free.
func withRunningKeys(holders, all []simba.Holder) (found []simba.Holder) {
	running := slices.DeleteFunc(slices.Clone(all), func(h simba.Holder) bool { return !strings.Contains(h.Name, ":simba.key.") })
	for _, h := range holders {
		keys := slices.DeleteFunc(slices.Clone(running), func(key simba.Holder) bool { return !job.IsKeyName(key.Name, h.Name) })
		if h.Held || len(keys) == 0 {
			found = append(found, h)
		}
		found = append(found, keys...)
	}
	return found
}

func isFree(h simba.Holder) bool { return !h.Held }
