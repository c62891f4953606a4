package swarm

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/permit"
	"github.com/simba-go/simba/sim"
)

const (
	plainLockRounds = 8
	// maxRoundDelay is the longest time that a message takes in these rounds, unless it is slow.
	maxRoundDelay = 5 * time.Millisecond
)

// checkPlainLock mixes a plain lock of the name with permits or read locks, while the queue stands still.
func (s *Simulation) checkPlainLock() {
	if s.noQueues {
		return
	}
	if len(s.Clients) < 4 {
		s.NewClient("client-3", 0, 1)
	}
	s.OnStep(func() {
		if j := s.permits.judge; j != nil {
			j.check()
		}
	})
	rounds := plainLockRounds
	if s.permits.limit == 0 {
		rounds = 2 // readers do not overtake, so they have fewer cases
	}
	for ; rounds > 0 && s.Err() == nil; rounds-- {
		s.NextPhase()
		s.playPlainLock()
	}
}

// playPlainLock plays one round. A client has a permit, a second one stalls in its turn, and the others
// overtake it. The plain lock belongs to the stalled client or to one that overtakes.
func (s *Simulation) playPlainLock() {
	holder, stalled, locker := s.Clients[0], s.Clients[1], s.Clients[1+s.Choose("who locks", 2)]
	r := s.sharedRequest()
	if r.Kind == permit.Slot {
		r.Limit = 6 - int(s.Choose("fewer slots", 4))
	}
	if s.CountsTokens || !s.OneIn("tokens stay times", 4) {
		s.raiseTokens(r.Limit)
	}
	j := &plainLockJudge{Simulation: s, thawed: make(map[*sim.Client]actor.Instant)}
	s.permits.judge = j
	lock := func() { j.plain = j.newCall(locker, locker.Lock(false, permitName)) }
	ask := func(cl *sim.Client) {
		c := j.newCall(cl, cl.Permit(false, r))
		j.calls = append(j.calls, c)
		if s.OneIn("gives up", 8) {
			s.In(s.upTo("patience", lease), func() { c.Abandon() })
		}
	}
	soon := func(d time.Duration, f func()) { s.In(s.upTo("time of a call", d), f) }
	defer s.slowDownLimit(s.Clients[2+s.Choose("slow client", 2)])()

	ask(holder)
	release := func() { j.calls[0].Release() }
	s.RunFor(lease / 10)
	if s.OneIn("locks late", 8) {
		soon(lease, lock)
	} else {
		lock()
	}
	if locker == stalled && !s.OneIn("late release", 4) {
		release()
	}
	s.RunFor(lease / 10)

	ask(stalled)
	s.stallInTurn(stalled, locker == stalled)
	soon(lease/10, func() { ask(s.Clients[2]) })
	soon(lease/5, func() { ask(s.Clients[3]) })
	soon(lease, func() { ask(s.Clients[s.Choose("client", 4)]) })
	s.In(time.Second+s.upTo("time held", lease/3), release) // at about the time of the second looks
	s.RunFor(lease + lease/2)
	j.thaw(stalled)
	s.RunFor(lease)
	if s.Err() == nil {
		s.releaseAsServed(append(j.calls, j.plain))
	}
	s.permits.judge = nil
}

// stallInTurn freezes or crashes a client that is about to get the queue. One that also locks has a
// long turn, so it freezes before or after it shows its sign, or only for a moment.
func (s *Simulation) stallInTurn(cl *sim.Client, locks bool) {
	switch {
	case locks:
		s.RunFor(s.upTo("time before the freeze", 3*s.Params.MinBackoff/2))
		cl.Pause()
	case s.OneIn("freezes late", 4):
		s.freezeInTurn(cl, s.Choose("steps before the freeze", 40))
	default:
		s.freezeInTurn(cl, 0)
	}
	switch end := s.Choose("end of the freeze", 4); {
	case end == 1:
		s.In(s.upTo("pause", lease), func() { s.permits.judge.thaw(cl) })
	case end == 2 && locks:
		s.permits.judge.thaw(cl)
	case end == 2:
		cl.Crash()
		s.start(cl)
	}
}

// slowDownLimit draws the delays of a round: short ones, and a long one for each read of the limit
// by which cl overtakes. It returns a function that ends them.
func (s *Simulation) slowDownLimit(cl *sim.Client) (restore func()) {
	network, slow := s.Network, s.upTo("slow read", s.Params.RenewInterval)
	if s.yes("delays") {
		s.Net.Faults.Delay = sim.Uniform(0, maxRoundDelay)
	}
	s.Network = func(arrivals []time.Duration, from, to *sim.Node, msg actor.Message) []time.Duration {
		if to == cl.Node && isType[*backend.ReadNotesAnswer](msg) {
			return append(arrivals, slow)
		}
		return network(arrivals, from, to, msg)
	}
	return func() { s.Network, s.Net.Faults.Delay = network, nil }
}

// releaseAsServed releases each call as soon as it has its answer, and checks that all get one.
func (s *Simulation) releaseAsServed(calls []*judgedCall) {
	calls = slices.DeleteFunc(slices.Clone(calls), (*judgedCall).crashed)
	s.within(2*lease, func() bool {
		calls = slices.DeleteFunc(calls, func(c *judgedCall) bool {
			if c.Acquired.Done() {
				c.Release()
			}
			return c.Acquired.Done()
		})
		return len(calls) == 0
	}, sim.PlainLockExcludes, "a plain lock or a caller of its name still waits, although all holders have released")
	s.RunFor(lease / 10)
}
