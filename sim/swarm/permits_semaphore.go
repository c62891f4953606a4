package swarm

import (
	"slices"

	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/sim"
)

func (s *Simulation) drawSemaphore() {
	forms := [][]slots.Form{{slots.Ordered}, {slots.Unordered}, {slots.Ordered, slots.Unordered}}
	s.permits = &permits{limit: 1 + int(s.Choose("limit", 6)), forms: forms[s.Choose("forms", 3)]}
	s.names = []string{permitName + ":slot.queue", permitName + ":slot.0", permitName + ":slot.1"}
	s.CostlyReads = s.yes("reads are costly") // so that a first look misses some of these few slots
}

func (s *Simulation) drawPermit(limit int) slots.Request {
	forms := s.permits.forms
	return slots.Request{Name: permitName, Kind: slots.Permit, Limit: limit, Form: forms[s.Choose("form", int64(len(forms)))]}
}

func askForPermits(cl *sim.Client, callers int, r slots.Request, once bool) (calls []*sim.Lock) {
	for range callers {
		calls = append(calls, cl.Permit(once, r))
	}
	return calls
}

// checkTriesFindRoom lets more callers try than there are slots, several at a time in all clients.
// Each must get its answer, and they must fill the slots.
func (s *Simulation) checkTriesFindRoom() {
	limit := 1 + int(s.Choose("limit", 24))
	r := s.drawPermit(limit)
	var calls []*sim.Lock
	for len(calls) <= limit && s.Err() == nil {
		for _, cl := range s.Clients {
			calls = append(calls, askForPermits(cl, int(s.Choose("callers", 3))+1, r, true)...)
		}
		s.RunFor(lookTime)
		waits := func(l *sim.Lock) bool { return !l.Acquired.Done() }
		if got := countHolders(calls); s.Err() == nil && (got != min(len(calls), limit) || slices.ContainsFunc(calls, waits)) {
			s.Violate(sim.WaitersServed, "%d tries for %d permits have left %d holders, or one still waits", len(calls), limit, got)
		}
	}
	s.thawAndRelease(s.Clients[0], calls)
}

// checkSlotsAreLeft freezes the first waiter of a full semaphore, and then frees all slots. Later
// callers must take exactly those that their form allows, so that they can neither starve that waiter
// nor wait for it without need.
func (s *Simulation) checkSlotsAreLeft() {
	limit := 1 + int(s.Choose("limit", 24))
	r, want := s.drawPermit(limit), limit-1
	if r.Form == slots.Ordered {
		want = min(want, limit-limit/2)
	}
	holders := askForPermits(s.Clients[0], limit, r, false)
	s.RunFor(lookTime)
	first := askForPermits(s.Clients[1], 1, r, false)
	outlasts := s.freezeInTurn(s.Clients[1], s.Choose("steps before the freeze", 10)) > 4*lookTime
	for _, l := range holders {
		l.Release()
	}
	s.RunFor(lookTime)
	later := askForPermits(s.Clients[2], limit, r, s.yes("tries once"))
	s.RunFor(2 * lookTime)
	const format = "%d later callers hold one of %d permits while the first waiter is frozen, want %d"
	switch got := countHolders(later); {
	case s.Err() != nil || !outlasts:
	case got > want:
		s.Violate(sim.WaiterNotPassed, format, got, limit, want)
	case got < want:
		s.Violate(sim.WaitersServed, format, got, limit, want)
	}
	s.thawAndRelease(s.Clients[1], slices.Concat(first, later))
}
