package swarm

import (
	"slices"
	"time"

	"github.com/simba-go/simba/permit"
	"github.com/simba-go/simba/sim"
)

// forms says which forms of a semaphore the callers use.
type forms int

const (
	onlyPlain forms = iota
	onlyUnordered
	bothForms
)

// lookTime suffices for the calls of a few clients that find room, while the store has no fault.
const lookTime = 50 * time.Millisecond

func (s *Simulation) drawUnordered() {
	s.permits = &permits{limit: 1 + int(s.Choose("limit", 6)), forms: onlyUnordered}
	s.names = []string{permitName + ":slot.queue", permitName + ":slot.0", permitName + ":slot.1"}
	s.CostlyReads = s.yes("reads are costly") // so that a first look misses some of these few slots
	if s.yes("both forms") {
		s.permits.forms = bothForms
	}
}

func (s *Simulation) askInDrawnForm(cl *sim.Client, once bool, r permit.Request) *sim.Lock {
	if s.permits.forms == onlyPlain {
		return cl.Permit(once, r)
	}
	if s.permits.forms == bothForms && s.usesPlainForm(cl) {
		r.Change = r.Change || s.recovering // an unordered holder leaves the stored limit as it is
		return cl.Permit(once, r)
	}
	return cl.UnorderedPermit(once, r)
}

// usesPlainForm draws the form of a call. In a real client, the managers of both forms share a
// mailbox, which orders the events of a slot. So a client whose actors can lag keeps to one form.
func (s *Simulation) usesPlainForm(cl *sim.Client) bool {
	if s.Lag != nil {
		return slices.Index(s.Clients, cl)%2 == 0
	}
	return s.yes("plain form")
}

func askUnordered(cl *sim.Client, callers, limit int, once bool) (calls []*sim.Lock) {
	for range callers {
		calls = append(calls, cl.UnorderedPermit(once, permit.Request{Name: permitName, Kind: permit.Slot, Limit: limit}))
	}
	return calls
}

// checkTriesFindRoom lets more callers try than there are slots, several at a time in all clients.
// Each must get its answer, and they must fill the slots.
func (s *Simulation) checkTriesFindRoom() {
	limit := 1 + int(s.Choose("limit", 24))
	var calls []*sim.Lock
	for len(calls) <= limit && s.Err() == nil {
		for _, cl := range s.Clients {
			calls = append(calls, askUnordered(cl, int(s.Choose("callers", 3))+1, limit, true)...)
		}
		s.RunFor(lookTime)
		waits := func(l *sim.Lock) bool { return !l.Acquired.Done() }
		if got := countHolders(calls); s.Err() == nil && (got != min(len(calls), limit) || slices.ContainsFunc(calls, waits)) {
			s.Violate(sim.WaitersServed, "%d tries for %d permits have left %d holders, or one still waits", len(calls), limit, got)
		}
	}
	s.thawAndRelease(s.Clients[0], calls)
}

// checkLastSlotIsLeft freezes the first waiter of a full semaphore, and then frees all slots. Later
// callers must take all of them but one, so that they can neither starve that waiter nor wait for it.
func (s *Simulation) checkLastSlotIsLeft() {
	limit := 1 + int(s.Choose("limit", 24))
	holders := askUnordered(s.Clients[0], limit, limit, false)
	s.RunFor(lookTime)
	first := askUnordered(s.Clients[1], 1, limit, false)
	outlasts := s.freezeInTurn(s.Clients[1], s.Choose("steps before the freeze", 10)) > 4*lookTime
	for _, l := range holders {
		l.Release()
	}
	s.RunFor(lookTime)
	later := askUnordered(s.Clients[2], limit, limit, s.yes("tries once"))
	s.RunFor(2 * lookTime)
	if got := countHolders(later); s.Err() == nil && outlasts && got != limit-1 {
		s.Violate(sim.WaitersServed, "%d later callers hold one of %d permits while the first waiter is frozen, want %d", got, limit, limit-1)
	}
	s.thawAndRelease(s.Clients[1], slices.Concat(first, later))
}

// checkLowerLimitIsReached lets a caller of the plain form wait until it can lower the limit. Callers
// of the unordered form must not keep taking the slots in its way.
func (s *Simulation) checkLowerLimitIsReached() {
	if s.permits.forms != bothForms {
		return
	}
	holders := s.askForPermits(s.Clients[0], 2, stalledLimit, true)
	s.RunFor(lookTime)
	lowers := s.askForPermits(s.Clients[1], 1, 1, true)
	s.RunFor(lookTime)
	later := askUnordered(s.Clients[2], 1, stalledLimit, false)
	s.RunFor(lookTime)
	if s.Err() == nil && countHolders(later) > 0 {
		s.Violate(sim.WaitersServed, "a caller has taken a slot in the way of a lower limit")
	}
	s.thawAndRelease(s.Clients[0], slices.Concat(holders, lowers, later))
}
