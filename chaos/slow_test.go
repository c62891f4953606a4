package main

import (
	"math"
	"time"
)

// A link carries few keys, and a service asks for three times as many.
func slowStore(s *stage) {
	keysPerSecond := 40 // about
	if s.d.OneByOne {   // each key takes many requests, and the processors would be the limit instead of the link
		keysPerSecond = 16
	}
	link, open := s.d.NewLink()
	l := s.startLoad(open, time.Hour)
	unrelated, err := l.client.Lock(s.Context(), "unrelated")
	must(s, err)
	before := link.Carried()
	_, sample := l.inTurn(8, 2*stageLease, 400)
	link.Throttle((link.Carried() - before) / int(max(sample.succeeded.Load(), 1)) * keysPerSecond)
	defer link.Throttle(0)

	var best float64
	for _, callers := range []int{24, 48} {
		rate, _ := l.inTurn(callers, stageLease, math.MaxInt)
		best = max(best, rate)
	}
	// A server that is still warming up may do more later. The load then rises with it.
	const rounds = 3
	capacity, overloaded := best, 0.0
	for range rounds {
		rate, _ := l.steady(3*capacity, 2*stageLease)
		capacity, overloaded = max(capacity, rate), overloaded+rate/rounds
	}
	l.steady(best/2, 2*stageLease)
	_, after := l.steady(best/2, stageLease)
	l.running.Wait()

	s.Logf("strain: %.0f keys a second at best, and %.0f%% of that at three times the load; two leases later, a call takes %v",
		best, 100*overloaded/best, after.meanWait())
	if best == 0 || overloaded < 0.8*best {
		s.Error("want at least 80%")
	}
	if l.expectSuccess("two leases after the overload", after); after.meanWait() > stageLease/4 {
		s.Errorf("want calls of at most %v", stageLease/4)
	}
	if !unrelated.Valid() {
		s.Error("the overload has ended an unrelated lock")
	}
	link.Throttle(0)
	l.expectRecords()
}
