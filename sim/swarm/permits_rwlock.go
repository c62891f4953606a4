package swarm

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/sim"
)

var (
	readRequest  = slots.Request{Name: permitName, Kind: slots.Read}
	writeRequest = slots.Request{Name: permitName, Kind: slots.Write}
)

func (s *Simulation) drawRWLock() {
	s.permits = &permits{}
	s.names = []string{permitName, s.permits.queueName(), permitName + ":reader.0"}
}

// checkReadersMeetWriters lets all clients ask within a few round trips, so that readers take their
// slots at each step of a writer. The monitor checks the holders, and each caller must be served.
func (s *Simulation) checkReadersMeetWriters() {
	const rounds, delay = 12, 5 * time.Millisecond
	s.Net.Faults.Delay = sim.Uniform(0, delay)
	defer func() { s.Net.Faults.Delay = nil }()
	for i := 0; i < rounds && s.Err() == nil; i++ {
		var calls []*sim.Lock
		for _, cl := range s.Clients {
			r, held := s.drawRequest(), s.upTo("time held", 20*delay)
			s.In(s.upTo("time of a call", 8*delay), func() {
				l := cl.Permit(false, r)
				l.Acquired.Then(func(actor.Message) { s.In(held, func() { l.Release() }) })
				calls = append(calls, l)
			})
		}
		s.RunFor(10 * delay)
		waits := func(l *sim.Lock) bool { return !l.Acquired.Done() || holds(l) }
		limit := time.Duration(2*len(s.Clients)) * lease
		s.within(limit, func() bool { return !slices.ContainsFunc(calls, waits) }, sim.WaitersServed,
			"a reader or writer still waits after %v, although all holders release", limit)
	}
	s.RunFor(2 * lease)
}
