package swarm

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// permits is the state of a simulation in which the clients use a semaphore or a read-write lock.
type permits struct {
	limit    int          // of most callers; 0 for a read-write lock
	forms    []slots.Form // that the callers of a semaphore use
	replicas int          // for the callers with OrLocal; 0 if there are none
	calls    []clientLock
}

const permitName = "p"

// lookTime suffices for the calls of a few clients that find room, while the store has no fault.
const lookTime = 50 * time.Millisecond

func (p *permits) queueName() string {
	if p.limit > 0 {
		return slots.LeasesOf(permitName, slots.Permit).Queue()
	}
	return slots.LeasesOf(permitName, slots.Read).Queue()
}

func (s *Simulation) drawRequest() slots.Request {
	switch {
	case s.permits.limit == 0 && s.OneIn("writer", 3):
		return writeRequest
	case s.permits.limit == 0:
		return readRequest
	case !s.recovering && s.OneIn("another limit", 5):
		return s.drawPermit(max(1, s.permits.limit-3) + int(s.Choose("limit", 6)))
	case !s.recovering && s.OneIn("run of a schedule", 8):
		return slots.Request{Name: permitName, Kind: slots.Permit, Limit: s.permits.limit, Form: slots.Scheduled}
	}
	return s.drawPermit(s.permits.limit)
}

// usePermits starts some callers. They release twice, and some give up while they wait.
func (s *Simulation) usePermits() {
	if s.permits == nil {
		return
	}
	for _, cl := range s.Clients {
		if cl.Elections == nil || cl.Closing() || s.yes("no caller") {
			continue
		}
		r := s.drawRequest()
		s.callPermit(cl, r)
		for i := 0; i < 3 && s.OneIn("shares the turn", 4); i++ {
			s.callPermit(cl, r)
		}
		if s.permits.limit > fewSlots && s.OneIn("rush", 12) { // or so many slots would never be scarce
			for range s.Choose("callers of the rush", int64(s.permits.limit)+1) {
				s.callPermit(cl, r)
			}
		}
	}
}

func (s *Simulation) callPermit(cl *sim.Client, r slots.Request) {
	l := cl.Permit(r.Form != slots.Scheduled && s.OneIn("tries once", 4), r)
	s.permits.calls = append(s.permits.calls, clientLock{l, cl, cl.Generation()})
	held := s.upTo("time held", lease/2)
	if r.OrLocal && s.OneIn("long work", 20) { // a local permit has to extend its deadline
		held += lease
	}
	l.Acquired.Then(func(actor.Message) {
		s.In(held, func() { l.Release() })
		s.In(2*held, func() { l.Release() })
	})
	if s.OneIn("gives up", 4) {
		s.In(s.upTo("patience", lease/4), func() { l.Abandon() })
	} else if s.OneIn("waits at most", 4) {
		cl.WaitAtMost(l, time.Millisecond+s.upTo("limit of the wait", lease))
	}
}

// checkPermitsServed checks that each caller gets its answer, and that no lease is left after that.
func (s *Simulation) checkPermitsServed() {
	limit := time.Duration(4+len(s.permits.calls)) * lease
	for _, c := range s.permits.calls {
		if !s.within(limit, func() bool { return c.Acquired.Done() || c.generation != c.client.Generation() }, sim.WaitersServed,
			"a caller on %v still waits %v after the last fault", c.client, limit) {
			return
		}
	}
	s.RunFor(maxMessageDelay + 2*lease)
	if held := s.StoreData().Inspect(s.Store.Now(), nil); len(held) > 0 && s.Err() == nil {
		s.Violate(sim.NoUnusedLease, "%s holds %q after all callers have released", held[0].Label, held[0].Name)
	}
}

// checkPermitOrder compares the clients with a plain queue, while callers come and go one at a time.
func (s *Simulation) checkPermitOrder() {
	type caller struct {
		*sim.Lock
		client *sim.Client
		writes bool
	}
	if s.noQueues {
		return
	}
	var holders, waiters []caller
	fits := func(c caller) bool {
		if s.permits.limit > 0 {
			return len(holders) < min(s.permits.limit, fewSlots)
		}
		return len(holders) == 0 || !c.writes && !holders[0].writes
	}
	s.drainPermitQueue()
	if further := s.permits.limit - fewSlots; further > 0 { // or the callers below would never wait
		idle := askForPermits(s.Clients[0], further, s.drawRequest(), false)
		s.RunFor(lookTime)
		defer s.releaseAll(idle)
	}
	pause := 50 * time.Millisecond
	if !s.storeNotifies {
		pause = time.Duration(len(s.Clients)+1) * lease
	}
	for step := 0; s.Err() == nil && (step < 12 || len(holders) > 0); step++ {
		cl := s.Clients[s.Choose("client", int64(len(s.Clients)))]
		// A client has one place in the store's queue, which a writer keeps.
		queued := func(c caller) bool { return c.client == cl && (c.writes || !c.Acquired.Done()) }
		if step < 12 && !slices.ContainsFunc(slices.Concat(holders, waiters), queued) {
			r := s.drawRequest()
			waiters = append(waiters, caller{cl.Permit(false, r), cl, r.Kind == slots.Write})
		} else {
			i := int(s.Choose("holder", int64(len(holders))))
			holders[i].Release()
			holders = slices.Delete(holders, i, i+1)
		}
		for ; len(waiters) > 0 && fits(waiters[0]); waiters = waiters[1:] {
			holders = append(holders, waiters[0])
		}
		s.RunFor(pause)
		for i, c := range slices.Concat(holders, waiters) {
			if holds(c.Lock) != (i < len(holders)) && s.Err() == nil {
				s.Violate(sim.WaitersServed, "the first %d callers should hold, but for caller %d on %v that is %v", len(holders), i+1, c.client, holds(c.Lock))
			}
		}
	}
}

// drainPermitQueue passes the queue through the clients that a late duplicate of an attempt has left
// in it. Each would delay one turn until its next renewal.
func (s *Simulation) drainPermitQueue() {
	l := s.Clients[0].Lock(false, s.permits.queueName())
	l.Acquired.Then(func(actor.Message) { l.Release() })
	s.RunFor(time.Duration(len(s.Clients)) * lease)
}

func holds(l *sim.Lock) bool { return l.Terms() != nil && l.Terms()[0].Reason() == term.None }

func countHolders(calls []*sim.Lock) (n int) {
	for _, l := range calls {
		if holds(l) {
			n++
		}
	}
	return n
}

// freezeInTurn pauses a client a number of steps after the store has given it the queue. It returns
// how long the client keeps that.
func (s *Simulation) freezeInTurn(cl *sim.Client, steps int64) time.Duration {
	queue := func() backend.Holder {
		return s.StoreData().Inspect(s.Store.Now(), []string{s.permits.queueName()})[0]
	}
	s.RunUntil(lease, func() bool { return queue().Held })
	s.RunUntil(lease, func() bool {
		steps--
		return steps < 0
	})
	s.Monitor.AllowFallbacks()
	cl.Pause()
	return queue().Remaining
}

func (s *Simulation) thawAndRelease(cl *sim.Client, calls []*sim.Lock) {
	cl.Resume()
	s.RunFor(2 * lease)
	s.releaseAll(calls)
}

// releaseAll ends the calls, the latest first, so that no waiter is served in vain.
func (s *Simulation) releaseAll(calls []*sim.Lock) {
	for _, l := range slices.Backward(calls) {
		l.Release()
	}
	s.RunFor(2 * lease)
}
