package group

import (
	"cmp"
	"hash/fnv"
	"math"
	"slices"
	"strconv"
)

// View is what a member sees of its group.
type View struct {
	// Seats has the session of each member in the order of the seats. A member with a weight of two has two
	// seats.
	Seats []string
	// Full has the members that own as many partitions as they may.
	Full map[string]bool
	// Owners has the owner of each partition.
	Owners []Owner

	// Limits has the largest number of partitions of each member that has a limit.
	Limits map[string]int
	// Trial has the full members that accept a partition if they have none.
	Trial map[string]bool
	// Claims maps a member whose share should be rounded down to the one that takes the partition.
	Claims map[string]string
}

// Owner is the owner of a partition.
type Owner struct {
	Session string // empty if the partition is free
	Token   uint64 // the token of its term
}

// Assign returns the session of the member that should own each partition, or "" if all members are full. All
// members compute it from the same view, so they agree without talking to each other.
//
// Each member gets its share by weight, rounded up or down. No partition moves unless its
// owner has too many or is no member any more. A member that has too many gives up those that it won last.
func Assign(v View) []string {
	members, _ := v.members()
	owned := v.byOwner()
	quota, _ := quotas(v, owned)
	target := make([]string, len(v.Owners))
	for session, partitions := range owned { //deterministic:ignore the members do not affect each other
		keep := min(len(partitions), quota[session]) // the quota of a session that is no member is 0
		for _, p := range partitions[:keep] {
			target[p] = session
		}
		quota[session] -= keep
	}
	for p := range target {
		if target[p] == "" {
			if target[p] = choose(members, quota, p); target[p] != "" {
				quota[target[p]]--
			}
		}
	}
	return target
}

// byOwner returns the partitions of each session, the oldest first.
func (v View) byOwner() map[string][]int {
	owned := make(map[string][]int)
	for p, o := range v.Owners {
		if o.Session != "" {
			owned[o.Session] = append(owned[o.Session], p)
		}
	}
	for _, partitions := range owned { //deterministic:ignore the members do not affect each other
		slices.SortFunc(partitions, func(a, b int) int { return cmp.Compare(v.Owners[a].Token, v.Owners[b].Token) })
	}
	return owned
}

// members returns the members in the order of their first seats, and their weights.
func (v View) members() (members []string, weight map[string]int) {
	weight = make(map[string]int)
	for _, session := range v.Seats {
		if weight[session]++; weight[session] == 1 {
			members = append(members, session)
		}
	}
	return members, weight
}

// most returns the largest number of partitions that a member accepts, given how many it owns.
func (v View) most(session string, owned int) int {
	most := cmp.Or(v.Limits[session], len(v.Owners))
	switch {
	case !v.Full[session]:
		return most
	case v.Trial[session]:
		return min(most, max(owned, 1))
	}
	return min(most, owned)
}

// quotas returns how many partitions each member should own, and the members whose shares were
// rounded up.
func quotas(v View, owned map[string][]int) (quota map[string]int, roundedUp []string) {
	quota = make(map[string]int)
	members, weight := v.members()
	// A member that accepts no more than its share gets what it accepts. The others share the rest,
	// so their shares grow, and may reach further limits.
	left, seats := len(v.Owners), len(v.Seats)
	for before := 0; before != len(members); {
		before = len(members)
		members = slices.DeleteFunc(members, func(m string) bool {
			most := v.most(m, len(owned[m]))
			if most*seats > left*weight[m] {
				return false
			}
			quota[m], left, seats = most, left-most, seats-weight[m]
			return true
		})
	}
	rest := left
	for _, m := range members {
		quota[m] = left * weight[m] / seats
		rest -= quota[m]
	}
	fraction := func(m string) int { return left * weight[m] % seats }
	claim := make(map[string]int)
	for from, to := range v.Claims { //deterministic:ignore it only counts
		claim[from]++
		claim[to]--
	}
	// A member that already owns one more comes first, so that nothing moves, and among those the
	// one that has owned it longest.
	since := func(m string) uint64 {
		if len(owned[m]) > quota[m] {
			return v.Owners[owned[m][quota[m]]].Token
		}
		return math.MaxUint64
	}
	members = slices.DeleteFunc(members, func(m string) bool { return fraction(m) == 0 })
	slices.SortStableFunc(members, func(a, b string) int {
		return cmp.Or(claim[a]-claim[b], cmp.Compare(since(a), since(b)), fraction(b)-fraction(a))
	})
	roundedUp = members[:min(rest, len(members))]
	for _, m := range roundedUp {
		quota[m]++
	}
	return quota, roundedUp
}

// choose returns the member that should take partition p, among those that own less than their quota. The choice
// depends on a hash of both (rendezvous hashing), so that it stays the same when others have taken their partitions.
func choose(members []string, quota map[string]int, p int) (best string) {
	bestScore := uint64(0)
	for _, session := range members {
		if quota[session] <= 0 {
			continue
		}
		h := fnv.New64a()
		h.Write([]byte(session))
		h.Write(strconv.AppendInt([]byte{' '}, int64(p), 10))
		if score := h.Sum64(); best == "" || score > bestScore {
			best, bestScore = session, score
		}
	}
	return best
}
