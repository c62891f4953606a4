package group

// legacyQuotas returns how many partitions each member should own in a view with [View.Legacy].
// Its results must never change: they are those of processes that cannot be changed, and a
// partition on which two members disagree may get no owner.
func legacyQuotas(v View, owned map[string][]int) map[string]int {
	quota := make(map[string]int)
	members, seats := v.members()
	// A full member keeps what it owns, unless that is more than its share. The others share the rest, so their shares grow, and
	// another full member may now own less than its share.
	left, free := len(v.Owners), len(v.Seats) // partitions for the other members, and their seats
	keeps := make(map[string]bool)
	for again := true; again; {
		again = false
		for _, session := range members {
			if n := len(owned[session]); v.Full[session] && !keeps[session] && n*free <= left*seats[session] {
				keeps[session], quota[session] = true, n
				left, free, again = left-n, free-seats[session], true
			}
		}
	}
	if free == 0 {
		return quota
	}
	for _, session := range members {
		if !keeps[session] {
			quota[session] = left / free * seats[session]
		}
	}
	// One more partition for some seats: first for members that own it already, then in the order of the seats.
	given := make(map[string]int)
	for range left % free {
		best := ""
		for _, session := range members {
			if keeps[session] || given[session] == seats[session] || v.Full[session] && len(owned[session]) <= quota[session] {
				continue
			}
			if best == "" || len(owned[session]) > quota[session] && len(owned[best]) <= quota[best] {
				best = session
			}
		}
		quota[best]++
		given[best]++
	}
	return quota
}
