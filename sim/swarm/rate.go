package swarm

import (
	"fmt"
	"math"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/ratelimit"
	"github.com/simba-go/simba/sim"
)

// limiter is the state of a simulation in which all clients use one key of a limiter.
type limiter struct {
	step       time.Duration
	burst      int
	replicas   int  // for the callers with OrLocal; 0 if there are none
	hasWeights bool // callers ask for several calls at once

	paidAt      actor.Instant             // in true time, for the calls that the store has counted
	localPaidAt map[process]actor.Instant // by the clock of a process, for the calls on its share
}

// process is one generation of a client.
type process struct {
	client     *sim.Client
	generation int
}

const (
	// lateness is by how much a call may miss its turn: the longest grace of a limiter, and the
	// drift of two clocks during the longest wait for a booked turn.
	lateness = lease/3 + lease/10
	// maxWeight is the most calls of one caller.
	maxWeight = 3
	// noDeadline is the limit of a wait that has none.
	noDeadline time.Duration = math.MaxInt64
)

// steps has ranges for the step of a rate, on both sides of the constants of package ratelimit: the
// shortest grace of 100 ms, the renew interval, the two leases for which waiters book their turns,
// and the minute by which a note outlives its debt.
var steps = []struct{ least, most time.Duration }{
	{time.Second / 2, 5 * time.Second / 2},
	{time.Second / 2, 5 * time.Second / 2},
	{time.Second / 2, 5 * time.Second / 2},
	{20 * time.Millisecond, 200 * time.Millisecond},
	{lease, 3 * lease},
	{80 * time.Second, 90 * time.Second}, // so that checkDebtLasts waits for over a minute
}

func (s *Simulation) drawLimiter() {
	step := steps[s.Choose("range of the step", int64(len(steps)))]
	s.limiter = &limiter{
		step:        step.least + s.upTo("step of the rate", step.most-step.least),
		burst:       []int{1, 2, 3, 1, 2, 10}[s.Choose("burst", 6)],
		replicas:    s.drawReplicas(),
		hasWeights:  s.OneIn("weights", 3),
		localPaidAt: make(map[process]actor.Instant),
	}
	s.StoreFaults.NoCounts = s.OneIn("no counts", 2)
}

// key returns the key for a caller with OrLocal, or without.
func (l *limiter) key(orLocal bool) ratelimit.Key {
	rate, err := ratelimit.NewRate(1, l.step, l.burst)
	if err == nil && orLocal {
		rate, err = rate.OrLocal(l.replicas)
	}
	if err != nil {
		panic(err)
	}
	return ratelimit.Key{Name: job.RateName("mail", "sender"), Rate: rate}
}

func (s *Simulation) drawOrLocal() bool {
	return s.limiter.replicas > 0 && !s.OneIn("without OrLocal", 4)
}

// useLimiter makes some clients ask for a few calls.
func (s *Simulation) useLimiter() {
	if s.limiter == nil {
		return
	}
	for _, cl := range s.Clients {
		if cl.Elections == nil || cl.Closing() || cl.Snapshot() == nil {
			continue
		}
		for range s.Choose("calls of the limiter", 4) {
			s.limit(cl, s.drawOrLocal(), s.OneIn("waits for its turn", 4), s.upTo("longest wait", 3*lease))
		}
	}
}

// limit makes a call, and checks the rate if it passes. As with WaitAtMost, the caller leaves after
// the time within. During the faults, some callers leave earlier, like those whose context is
// cancelled.
func (s *Simulation) limit(cl *sim.Client, orLocal, waits bool, within time.Duration) (hasPassed func() bool) {
	take := &ratelimit.Take{Key: s.limiter.key(orLocal), Calls: 1, Waits: waits, Within: within}
	if s.limiter.hasWeights {
		take.Calls += s.Choose("further calls", min(int64(s.limiter.burst), maxWeight))
	}
	caller, passed, reply := process{cl, cl.Generation()}, false, cl.Limit(take)
	reply.Then(func(answer actor.Message) {
		var a ratelimit.Passed
		switch a, passed = answer.(ratelimit.Passed); {
		case passed && a.Local:
			s.countLocalCalls(caller, take.Calls, orLocal)
		case passed:
			s.countCalls(cl, take.Calls)
		}
	})
	if !s.recovering && s.OneIn("gives up", 6) {
		within = s.upTo("patience", within)
	}
	if within != noDeadline {
		s.In(within, func() {
			if !reply.Done() && cl.Generation() == caller.generation {
				cl.CancelTake(take)
			}
		})
	}
	return func() bool { return passed }
}

// countCalls checks the rate of the calls that the store has counted.
func (s *Simulation) countCalls(cl *sim.Client, calls int64) {
	l, now := s.limiter, s.Now()
	l.paidAt = max(l.paidAt, now).Add(time.Duration(calls) * l.step)
	most := time.Duration(l.burst)*l.step + lateness
	if l.hasWeights { // the clocks also drift while the key regains the further calls of a turn
		most += (maxWeight - 1) * l.step / 20
	}
	for ; s.StalledReturns > 0 && l.paidAt.Sub(now) > most; s.StalledReturns-- {
		l.paidAt = l.paidAt.Add(-l.step)
	}
	if debt := l.paidAt.Sub(now); debt > most {
		s.Violate(sim.RateHolds, "%s passes a call that raises the debt to %v, with a burst of %d and one call in %v", cl, debt, l.burst, l.step)
	}
}

// countLocalCalls checks the rate of the calls that a process has passed on its share.
func (s *Simulation) countLocalCalls(p process, calls int64, orLocal bool) {
	if !orLocal {
		s.Violate(sim.WithinShare, "%s gives a local turn to a caller without OrLocal", p.client)
		return
	}
	l, now := s.limiter, p.client.Now()
	step, burst := time.Duration(l.replicas)*l.step, (l.burst+l.replicas-1)/l.replicas
	l.localPaidAt[p] = max(l.localPaidAt[p], now).Add(time.Duration(calls) * step)
	if debt := l.localPaidAt[p].Sub(now); debt > time.Duration(burst)*step {
		s.Violate(sim.WithinShare, "%s passes a call that raises its local debt to %v, with a burst of %d and one call in %v", p.client, debt, burst, step)
	}
}

// checkWaitersGetTurns lets a caller of each client wait, behind the waiters that are left.
func (s *Simulation) checkWaitersGetTurns() {
	var waiters []func() bool
	for _, cl := range s.Clients {
		waiters = append(waiters, s.limit(cl, s.drawOrLocal(), true, noDeadline))
	}
	limit := 4*lease + time.Duration(len(s.Clients)*(3*actionCount+1)*maxWeight)*s.limiter.step
	for i, hasPassed := range waiters {
		if !s.within(limit, hasPassed, sim.TurnsCome, "a waiter of %s gets no turn without faults", s.Clients[i]) {
			return
		}
	}
}

// checkDebtLasts uses up the key, and lets a new client ask for the burst shortly before the next turn.
// It knows the debt only from the store.
func (s *Simulation) checkDebtLasts() {
	for range s.limiter.burst {
		s.limit(s.Clients[0], false, false, noDeadline)
	}
	s.RunFor(s.limiter.step - s.upTo("time before the next turn", s.limiter.step/4))
	cl := s.NewClient(fmt.Sprint("client-", len(s.Clients)), 0, 1)
	s.checkSessionsOpen()
	for range s.limiter.burst {
		s.limit(cl, s.drawOrLocal(), false, noDeadline)
	}
	s.RunFor(lookTime)
}

// checkLocalTurnsEnd interrupts a client whose callers keep using the key. The monitor checks that
// none passes on the local share long after that.
func (s *Simulation) checkLocalTurnsEnd() {
	if s.limiter.replicas == 0 {
		return
	}
	const pause = lease / 10
	cl := s.Clients[0]
	load := func(d time.Duration) {
		for ; d > 0 && s.Err() == nil; d -= pause {
			s.limit(cl, true, s.OneIn("waits for its turn", 4), lease)
			s.RunFor(min(d, pause))
		}
	}
	s.interrupt(cl, load)
	load(2 * lease)
	s.RunFor(lease) // until the last caller has left
}
