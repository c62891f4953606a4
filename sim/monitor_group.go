package sim

import (
	"slices"

	"github.com/simba-go/simba/actor"
)

// countMove counts a term of a partition that begins at another client than the last one.
func (m *Monitor) countMove(rec *nodeRecord, owner actor.Ref, n *nameRecord) {
	if e := rec.actorRecord(owner).election; e == nil || !e.partition {
		return
	}
	if n.owner != nil && n.owner != rec.node {
		m.Moves++
	}
	n.owner = rec.node
}

// Shares returns how many partitions each member owns, the largest number first, and how many have no owner.
func Shares(members []*Group) (shares []int, free int) {
	for i, g := range members {
		if i == 0 {
			free = g.config.Partitions
		}
		shares = append(shares, g.Owned())
		free -= shares[i]
	}
	slices.Sort(shares)
	slices.Reverse(shares)
	return shares, free
}

// LeastMoves returns how many partitions must move, so that each of the members owns an equal share. staying has the
// partitions of those that are members already, the largest number first.
func LeastMoves(partitions, members int, staying []int) int {
	least := partitions
	for i, owned := range staying {
		share := partitions / members
		if i < partitions%members {
			share++
		}
		least -= min(owned, share)
	}
	return least
}
