package swarm

import (
	"slices"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/permit"
	"github.com/simba-go/simba/sim"
)

const (
	stalledLimit = 4
	// overtakingTime suffices for two looks and a collision.
	overtakingTime = 1700 * time.Millisecond
)

// checkStandstill freezes a client as it gets the queue. The others must take all free slots but
// one, unless they have a different limit.
func (s *Simulation) checkStandstill() {
	if s.permits.limit == 0 {
		return
	}
	holder := s.askForPermits(s.Clients[0], 1, stalledLimit, false)
	s.RunFor(lease)
	frozen := s.askForPermits(s.Clients[1], 1, stalledLimit, false)
	outlasts := s.freezeInTurn(s.Clients[1], 0) > overtakingTime // the store may grant short leases
	different := s.askForPermits(s.Clients[0], 1, stalledLimit+1, false)
	others := s.askForPermits(s.Clients[2], 3, stalledLimit, false)
	s.RunFor(overtakingTime)

	want := 0
	if s.Clients[2].Snapshot().ExtendedNotes {
		want = 2
	}
	switch served := countHolders(others); {
	case s.Err() != nil:
	case countHolders(different) > 0:
		s.Violate(sim.WithinLimit, "a caller with a different limit has overtaken")
	case outlasts && served != want:
		s.Violate(sim.WaitersServed, "%d callers have overtaken a frozen client, want %d", served, want)
	}
	s.thawAndRelease(s.Clients[1], slices.Concat(holder, frozen, different, others))
}

// checkFrozenChange freezes a client at any step of a turn that changes the limit, and lets it go on
// after the others may have overtaken. The monitor counts the holders.
func (s *Simulation) checkFrozenChange() {
	if s.permits.limit == 0 {
		return
	}
	calls := s.askForPermits(s.Clients[0], 1, stalledLimit, false)
	s.RunFor(lease)
	calls = append(calls, s.askForPermits(s.Clients[1], 5, 1+int(s.Choose("new limit", 5)), true)...)
	s.freezeInTurn(s.Clients[1], s.Choose("steps before the freeze", 30))
	calls = append(calls, s.askForPermits(s.Clients[2], 3, stalledLimit, false)...)
	calls = append(calls, s.askForPermits(s.Clients[0], 3, stalledLimit, false)...)
	s.RunFor(overtakingTime)
	s.thawAndRelease(s.Clients[1], calls)
}

func (s *Simulation) askForPermits(cl *sim.Client, callers, limit int, change bool) (calls []*sim.Lock) {
	for range callers {
		calls = append(calls, cl.Permit(false, permit.Request{Name: permitName, Kind: permit.Slot, Limit: limit, Change: change}))
	}
	return calls
}

// freezeInTurn pauses a client a number of steps after the store has given it the queue. It returns
// how long the client keeps that.
func (s *Simulation) freezeInTurn(cl *sim.Client, steps int64) time.Duration {
	queue := func() backend.Holder {
		return s.StoreData().Inspect(s.Store.Now(), []string{s.permits.leaseName("queue")})[0]
	}
	s.RunUntil(lease, func() bool { return queue().Held })
	s.RunUntil(lease, func() bool {
		steps--
		return steps < 0
	})
	cl.Pause()
	return queue().Remaining
}

func (s *Simulation) thawAndRelease(cl *sim.Client, calls []*sim.Lock) {
	cl.Resume()
	s.RunFor(2 * lease)
	for _, l := range calls {
		l.Release()
	}
	s.RunFor(2 * lease)
}

func countHolders(calls []*sim.Lock) (n int) {
	for _, l := range calls {
		if holds(l) {
			n++
		}
	}
	return n
}
