package scheduleset

import (
	"maps"
	"slices"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
)

// A census stops at a gap in the seats, such as a blue-green deployment leaves. Reading all seats
// costs some stores a request for each, so a process does that only if it finds a leader without a
// seat. Once in a session is enough, because later members take the first free seat.
//
// A member behind a gap is not found while it leads none of the jobs that a survey reads.

// seatSearch is the state of that search in one session.
type seatSearch struct {
	session    string
	hasSampled bool
	isDue      bool
	isDone     bool
}

// lastSeatToRead returns the seat up to which the next census reads at least.
func (s *set) lastSeatToRead() int {
	if id := s.Session.Load().Session; id != s.search.session {
		s.search = seatSearch{session: id}
	}
	if s.search.isDue {
		return maxSeats - 1
	}
	if len(s.seatNumbers) == 0 {
		return 0
	}
	return slices.Max(s.seatNumbers)
}

// jobsToFindMembers returns a sample of the jobs that this process does not lead, once in a session.
func (s *set) jobsToFindMembers() []string {
	if s.search.hasSampled {
		return nil
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(s.entries.running)), func(name string) bool {
		return s.entries.running[name].Status.Load().Status != election.Candidate
	})
	s.search.hasSampled = len(names) == 0 && len(s.entries.running) > 0
	return sampleOf(names)
}

func sampleOf(names []string) (sample []string) {
	count := min(len(names), sampledJobs)
	for i := range count {
		sample = append(sample, names[i*len(names)/count])
	}
	return sample
}

// lookForMembers makes the next census read all seats, if one of the holders has no known seat.
func (s *set) lookForMembers(holders []backend.Holder) {
	s.search.hasSampled = true
	s.search.isDue = !s.search.isDone && slices.ContainsFunc(holders, func(h backend.Holder) bool {
		return h.Held && !slices.Contains(s.members, h.Session)
	})
}
