package swarm

import (
	"fmt"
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

// checkWriterFindsACrowd lets more clients read than the first slots can hold. A new client then
// wants to write, and must learn of the further slots although calls for notes fail. The readers
// on the first slots leave first, and the monitor checks that the writer waits for the others.
func (s *Simulation) checkWriterFindsACrowd() {
	if !s.yes("crowd of readers") {
		return
	}
	s.StoreFaults.NoteFailOneIn = 2
	defer func() { s.StoreFaults.NoteFailOneIn = 0 }()
	join := func(r slots.Request) *sim.Lock {
		return s.NewClient(fmt.Sprint("client-", len(s.Clients)), 0, 1).Permit(false, r)
	}
	var readers []*sim.Lock
	for range slots.FirstSpan + 2 {
		readers = append(readers, join(readRequest))
	}
	limit := time.Duration(len(readers)) * lease
	if !s.within(limit, func() bool { return countHolders(readers) == len(readers) }, sim.WaitersServed,
		"a reader still waits after %v, without a writer", limit) {
		return
	}
	writer := join(writeRequest)
	s.RunFor(lease / 4)
	slices.SortFunc(readers, func(a, b *sim.Lock) int { return slotOf(a) - slotOf(b) })
	for _, l := range readers {
		l.Release()
		s.RunFor(lookTime)
	}
	s.within(limit, func() bool { return holds(writer) }, sim.WaitersServed,
		"the writer still waits %v after the last reader", limit)
	writer.Release()
	s.RunFor(lease)
}

func slotOf(l *sim.Lock) int {
	lease, _ := slots.ParseName(l.Terms()[0].Name())
	return lease.Slot
}
