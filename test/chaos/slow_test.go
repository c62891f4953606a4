package main

import "time"

// A link carries few keys, and a service asks for three times as many.
func slowStore(s *stage) {
	keysPerSecond, crowds := 40, []int{24, 48}
	keys, rounds := 192, 3 // for the best rate, and of the overload

	if s.d.OneByOne { // each key takes many requests, so the processors would be the limit instead of the link
		keysPerSecond, crowds = 16, []int{24}
		// Package cas puts off a quarter of the work for up to 256 keys, and a sweep changes when it
		// catches up. The rate of fewer keys may be one that the store cannot keep up.
		keys, rounds = 3*keys, 2*rounds
	}
	link, open := s.d.NewLink()
	l := s.startLoad(open, time.Hour)
	unrelated, err := l.client.Lock(s.Context(), "unrelated")
	must(s, err)
	before := link.Carried()
	_, sample := l.inTurn(8, stagePatience, 400)
	link.Throttle((link.Carried() - before) / int(max(sample.succeeded.Load(), 1)) * keysPerSecond)
	defer link.Throttle(0)

	var best float64
	for _, callers := range crowds {
		rate, _ := l.inTurn(callers, stagePatience, int64(keys-callers)) // those under way complete them
		best = max(best, rate)
	}
	// A server that is still warming up may do more later. The load then rises with it.
	capacity, overloaded := best, 0.0
	for range rounds {
		rate, _ := l.steady(3*capacity, 2*stageLease)
		capacity, overloaded = max(capacity, rate), overloaded+rate/float64(rounds)
	}
	// Package cas deletes up to 64 records at a time, which fills this link for several seconds. A
	// call then takes about ten times as long, even without an overload. So on those stores, the
	// result depends on whether deletions fall into the last phase, and can exceed the bound.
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
