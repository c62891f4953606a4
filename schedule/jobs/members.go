package jobs

import (
	"slices"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// firstSeats is the number of seats that show whether a group without owners still has a member.
// Members take the lowest free ones.
const firstSeats = 32

// signsOfLife returns the leases that the members of a group hold apart from its partitions. One
// that leaves has the lease of the summary until that says so.
func signsOfLife(group string) []string {
	leases := []string{joinName(group), job.SummaryName(group)}
	for seat := range firstSeats {
		leases = append(leases, job.MemberName(group, seat))
	}
	return leases
}

// hasLostMembers reports whether name is a group whose last member has gone without leaving, as far
// as holders shows.
func (n notes) hasLostMembers(name string, holders map[string]backend.Holder) bool {
	if n.partitions(name) == 0 {
		return false
	}
	summary, _ := job.ParseSummary(n[job.SummaryName(name)].Text)
	isHeld := func(lease string) bool { return holders[lease].Held }
	return summary.Members == job.MembersWork &&
		!slices.ContainsFunc(n.leases(name)[1:], isHeld) && !slices.ContainsFunc(signsOfLife(name), isHeld)
}
