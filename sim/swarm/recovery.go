package swarm

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// recoverAndCheck ends all faults, and checks the invariants that must become true then. It
// returns early after a violation.
func (s *Simulation) recoverAndCheck() {
	s.NextPhase()
	s.endFaults()
	checks := []func(){
		s.checkCallsReturn, s.restartStuckClients, s.checkSessionsOpen, s.checkNamesHaveLeaders, s.checkSchedulesRun, s.checkCallsReturn,
		s.checkNoUnusedLeases, s.checkDroppedRenewal, s.checkCallRate, s.checkEachClientCanLead, s.checkCooldown, s.checkLikeNew, s.checkClose,
	}
	switch {
	case s.set != nil:
		checks = []func(){
			s.checkCallsReturn, s.restartStuckClients, s.checkSessionsOpen,
			s.checkSetFollowsList, s.checkSetRests, s.checkEditDuringRun, s.checkNoUnusedLeases, s.checkClose,
		}
	case s.permits != nil && s.permits.limit > 0:
		checks = []func(){
			s.checkCallsReturn, s.restartStuckClients, s.checkFallbacksEnd, s.checkPermitsServed, s.checkPermitOrder,
			s.checkTriesFindRoom, s.checkLocalPermitsEnd, s.checkSlotsAreLeft, s.checkLikeNew, s.checkClose,
		}
	case s.permits != nil:
		checks = []func(){
			s.checkCallsReturn, s.restartStuckClients, s.checkSessionsOpen, s.checkPermitsServed, s.checkPermitOrder,
			s.checkReadersMeetWriters, s.checkLikeNew, s.checkWriterFindsACrowd, s.checkClose,
		}
	case s.limiter != nil:
		checks = []func(){
			s.checkCallsReturn, s.restartStuckClients, s.checkFallbacksEnd, s.checkWaitersGetTurns, s.checkDebtLasts,
			s.checkLocalTurnsEnd, s.checkNoUnusedLeases, s.checkClose,
		}
	case s.fleet != nil:
		checks = []func(){
			s.restartEndlessTasks, s.checkCallsReturn, s.restartStuckClients, s.checkSessionsOpen, s.checkFleet, s.checkNoUnusedLeases, s.checkClose,
		}
	case s.partitions > 0:
		checks = []func(){
			s.restartEndlessTasks, s.checkCallsReturn, s.restartStuckClients, s.checkSessionsOpen, s.checkShares, s.checkCallsReturn, s.checkNoUnusedLeases, s.checkFewMoves,
			s.checkNewSize, s.checkLikeNew, s.checkClose,
		}
	case s.operators != nil:
		checks = []func(){
			s.checkCallsReturn, s.restartStuckClients, s.checkSessionsOpen, s.checkOldRequests, s.checkNewRequests, s.checkListening,
			s.checkCallsReturn, s.checkNoUnusedLeases, s.checkClose,
		}
	case s.jobs != nil:
		checks = []func(){
			s.checkCallsReturn, s.restartStuckClients, s.checkSessionsOpen, s.checkKeysFinish, s.checkTicksFinish, s.checkCallsReturn,
			s.checkNoUnusedLeases, s.checkLikeNew, s.checkClose,
		}
	case s.crowd != nil:
		checks = []func(){
			s.checkCallsReturn, s.restartStuckClients, s.checkSessionsOpen, s.checkLocksWon, s.checkCallsReturn,
			s.checkNoUnusedLeases, s.checkNoPlaceLeft, s.checkTurns, s.checkManyLeases, s.checkLikeNew, s.checkClose,
		}
	}
	for _, check := range checks {
		if check(); s.Err() != nil {
			return
		}
		s.NextPhase()
	}
}

// endFaults ends all faults, and starts the processes that are down.
func (s *Simulation) endFaults() {
	s.recovering, s.triggers = true, nil
	s.Net.ClearFaults()
	s.StoreFaults = sim.StoreFaults{Exchanges: s.StoreFaults.Exchanges, BasicNotes: s.StoreFaults.BasicNotes, NoCounts: s.StoreFaults.NoCounts}
	s.Store.Resume()
	s.endOutage()
	for _, cl := range s.Clients {
		cl.Resume()
		s.wake(cl)
		s.start(cl)
	}
	s.releaseLocks()
}

// restartStuckClients restarts the clients that were closed or have a task that never
// returns.
func (s *Simulation) restartStuckClients() {
	for _, cl := range s.Clients {
		if cl.Closing() || cl.HasEndlessTask() {
			cl.Crash()
			s.start(cl)
		}
	}
}

// within runs the simulation until cond is true. If that takes longer than limit, it violates
// the invariant i. It returns whether cond was true in time.
func (s *Simulation) within(limit time.Duration, cond func() bool, i sim.Invariant, format string, args ...any) bool {
	if s.RunUntil(limit, cond) || s.Err() != nil {
		return s.Err() == nil
	}
	s.Violate(i, format, args...)
	return false
}

func (s *Simulation) checkSessionsOpen() {
	for _, cl := range s.Clients {
		s.within(lease+s.Params.RenewInterval, cl.Live, sim.NameHasLeader, "%v has no live session %v after the last fault: %v",
			cl, lease+s.Params.RenewInterval, explanation(func() string { return explainSession(cl) }))
	}
}

// maxTimeWithoutLeader is the longest time that a name can be without a leader after the
// end of all faults: a lease, an attempt period, a cooldown, a task that ignores its
// context, and the back-off before a new session.
func (s *Simulation) maxTimeWithoutLeader() time.Duration {
	return lease + s.AttemptPeriod() + lease + maxTaskDuration + s.Params.RenewInterval
}

func (s *Simulation) checkNamesHaveLeaders() {
	for _, name := range s.names {
		s.within(s.maxTimeWithoutLeader(), s.HasLeader(name), sim.NameHasLeader, "no client leads %q %v after the last fault: %v",
			name, s.maxTimeWithoutLeader(), s.explainName(name))
	}
}

func (s *Simulation) checkCallsReturn() {
	for _, c := range s.pendingCalls {
		if !s.within(s.maxTimeWithoutLeader(), func() bool { return c.reply.Done() || c.generation != c.client.Generation() }, sim.CallsReturn,
			"%s on %s has not returned after another %v: %v", c.what, c.client, s.maxTimeWithoutLeader(),
			explanation(func() string { return explainSession(c.client) })) {
			return
		}
	}
}

// checkNoUnusedLeases checks that live sessions release the leases that they do not use.
// The leases of crashed processes expire, see checkClose.
func (s *Simulation) checkNoUnusedLeases() {
	s.within(lease, func() bool {
		for _, h := range s.Monitor.UnusedLeases() {
			for _, cl := range s.Clients {
				if cl.Snapshot().Session == h.Session {
					return false
				}
			}
		}
		return true
	}, sim.NoUnusedLease, "a live session still holds a lease that no term uses: %v", explanation(func() string { return fmt.Sprint(s.Monitor.UnusedLeases()) }))
}

// checkDroppedRenewal drops one renewal or its answer, and checks that this costs no term.
func (s *Simulation) checkDroppedRenewal() {
	cl := s.Clients[s.Choose("whose renewal", int64(len(s.Clients)))]
	s.RunFor(lease) // until the effects of earlier faults have appeared
	lost := s.Monitor.Occurred[sim.DeadlinePassed]
	if s.yes("drop the answer") {
		s.Net.DropNext(s.Store, cl.Node, isType[*backend.RenewAnswer])
	} else {
		s.Net.DropNext(cl.Node, s.Store, isType[*backend.RenewRequest])
	}
	s.RunFor(2 * lease)
	if s.Err() == nil && s.Monitor.Occurred[sim.DeadlinePassed] > lost {
		s.Violate(sim.DroppedRenewal, "%v lost a term after one renewal was dropped", cl)
	}
}

// checkCallRate counts calls in a time without faults. For any number of names, a client
// may make one renewal and two rounds of attempts per interval, plus one of each at the
// edges of the measured time.
func (s *Simulation) checkCallRate() {
	const rounds = 4
	renewals, attempts := make(map[actor.Ref]int), make(map[actor.Ref]int)
	counting := true
	s.OnSend(func(from, _ actor.Ref, msg actor.Message) {
		if !counting {
			return
		}
		switch msg.(type) {
		case *backend.RenewRequest:
			renewals[from]++
		case *backend.AcquireRequest:
			attempts[from]++
		}
	})
	interval := s.Params.RenewInterval
	for _, cl := range s.Clients {
		if v := cl.Snapshot(); v.State == session.Live {
			interval = min(interval, v.RenewInterval) // all clients get the same grants
		}
	}
	won := s.Monitor.Occurred[sim.TermBegun]
	s.RunFor(rounds * interval)
	counting = false
	if s.Err() != nil || s.Monitor.Occurred[sim.TermBegun] > won {
		return // elections make extra attempts when a name becomes free
	}
	for _, cl := range s.Clients {
		if n := renewals[cl.Session]; n > rounds+1 {
			s.Violate(sim.ConstantCallRate, "%v makes %d renewals in %d intervals, want at most %d", cl, n, rounds, rounds+1)
		}
		if n := attempts[cl.Session]; n > 2*rounds+2 {
			s.Violate(sim.ConstantCallRate, "%v makes %d attempts in %d intervals, want at most %d", cl, n, rounds, 2*rounds+2)
		}
	}
}

// checkEachClientCanLead stops the leaders of a name one after another, so that each client
// must take over.
func (s *Simulation) checkEachClientCanLead() {
	name := s.names[0]
	delay := []time.Duration{0, time.Millisecond, 5 * time.Millisecond}[s.Choose("delay after the faults", 3)]
	s.Net.Faults.Delay = sim.Uniform(0, delay) // a notification may overtake the answer to an attempt
	attempted := false
	s.OnSend(func(_, _ actor.Ref, msg actor.Message) { attempted = attempted || isType[*backend.AcquireRequest](msg) })
	for range len(s.Clients) - 1 {
		if !s.within(s.maxTimeWithoutLeader(), s.HasLeader(name), sim.NameHasLeader, "no client leads %q: %v", name, s.explainName(name)) {
			return
		}
		if s.yes("stop during an attempt") { // the attempt fails, and must be followed by another one
			attempted = false
			s.RunUntil(lease, func() bool { return attempted })
		}
		leader := s.Leader(name)
		if leader == nil {
			return // between two terms
		}
		e := leader.Elections[name]
		mustBeQuick := s.storeNotifies && s.hasReadyCandidate(name) && !e.IgnoresCancel()
		stopped := e.Stop()
		if mustBeQuick && !s.checkQuickHandover(name, leader, 10*time.Millisecond+10*delay) {
			return
		}
		if !s.within(s.maxTimeWithoutLeader(), stopped.Done, sim.CallsReturn, "Stop of %q on %s does not return: %v", name, leader, s.explainName(name)) {
			return
		}
		if !s.within(s.maxTimeWithoutLeader(), s.HasLeader(name), sim.NameHasLeader, "no client leads %q after its leader has stopped: %v", name, s.explainName(name)) {
			return
		}
	}
}

// checkQuickHandover checks, after Stop of a leader, that its term ends as soon as its task
// has returned, and that the next one begins within limit after that. It reports whether both
// are true.
func (s *Simulation) checkQuickHandover(name string, leader *sim.Client, limit time.Duration) bool {
	const endLimit = maxCleanup + 10*time.Millisecond
	return s.within(endLimit, func() bool { return s.Leader(name) != leader }, sim.QuickHandover,
		"%s still leads %q %v after Stop", leader, name, endLimit) &&
		s.within(limit, s.HasLeader(name), sim.QuickHandover,
			"no client leads %q %v after %s has stopped: %v", name, limit, leader, s.explainName(name))
}

// hasReadyCandidate reports whether an election waits for the name to become free.
func (s *Simulation) hasReadyCandidate(name string) bool {
	for _, cl := range s.Clients {
		if cl.Live() && cl.Elections[name].Ready() {
			return true
		}
	}
	return false
}

// checkCooldown checks that a cooldown counts from the call of StepDown, and not from the end
// of the handover. Only one candidate is left: checkEachClientCanLead has stopped the others.
func (s *Simulation) checkCooldown() {
	name := s.names[0]
	leader := s.Leader(name)
	if leader == nil {
		return // between two terms
	}
	e := leader.Elections[name]
	stepDown := func(cooldown, limit time.Duration, i sim.Invariant) bool {
		token, asked := e.Term().Token(), s.Now()
		if !s.within(s.maxTimeWithoutLeader(), e.StepDown(cooldown).Done, sim.CallsReturn, "StepDown of %q on %s does not return: %v", name, leader, s.explainName(name)) {
			return false
		}
		left := max(0, limit-s.Now().Sub(asked))
		return s.within(left, func() bool { return e.Leads() && e.Term().Token() > token }, i,
			"%s does not lead %q again %v after StepDown with a cooldown of %v", leader, name, limit, cooldown)
	}
	// The task of the current term may ignore its context. That of the next term does not.
	if stepDown(0, s.maxTimeWithoutLeader(), sim.NameHasLeader) && e.Leads() {
		const cooldown = 2 * cleanup
		stepDown(cooldown, cooldown+cooldown/10, sim.NoUnwantedAttempt) // 10 % more, because its clock may be slow
	}
}

// checkLikeNew adds a client, makes all clients give up their names, and compares the others with the new one.
func (s *Simulation) checkLikeNew() {
	if s.Choose("keep the names", 4) > 0 {
		return // until Close
	}
	if s.yes("new sessions") || s.shortRenewals { // a session remembers that it has reported a short grant
		s.replaceSessions()
	}
	old, fresh := s.Clients, s.NewClient("new client", 0, 1)
	running := len(s.Clients)
	for _, cl := range s.Clients {
		cl.Elect("name of "+cl.String(), sim.UserCode{}) // so that each has had a term in its last session
	}
	s.RunFor(lease)
	for _, cl := range s.Clients {
		cl.StopAll(func() { running-- })
	}
	if !s.within(s.maxTimeWithoutLeader(), func() bool { return running == 0 }, sim.CallsReturn, "the elections of %v clients do not stop",
		explanation(func() string { return fmt.Sprint(running) })) {
		return
	}
	s.RunFor(3 * lease) // the session remembers released tokens and attempts without an answer for two leases
	var left string
	for i := range 5 { // a renewal may be under way, and the pauses differ, so that there is not one each time
		if left = leftover(old, fresh); left == "" || s.Err() != nil {
			return
		}
		s.RunFor(time.Duration(i+1) * s.Params.RenewInterval / 7)
	}
	s.Violate(sim.LikeNew, "%s", left)
}

// replaceSessions lets the sessions of all clients expire. The next ones have another lease.
func (s *Simulation) replaceSessions() {
	s.MaxLease = s.drawMaxLease()
	s.StopStore()
	s.RunFor(2 * lease)
	s.StartStore()
	s.checkSessionsOpen()
}

// leftover describes what an earlier fault, session or term has left behind in one of the clients.
func leftover(clients []*sim.Client, fresh *sim.Client) string {
	for _, cl := range clients {
		if left := cl.Leftover(fresh); left != "" {
			return fmt.Sprintf("%s has given up all names, but something is left: %s", cl, left)
		}
	}
	return ""
}

// checkClose checks that Close returns and frees the client's leases. For the last client, it
// may stop the store first.
func (s *Simulation) checkClose() {
	closed := make(map[string]bool)
	for i, cl := range s.Clients {
		if i == len(s.Clients)-1 && s.yes("stop the store before the last client") {
			s.StopStore()
			s.within(2*lease, cl.Close().Done, sim.CallsReturn, "Close of %s, without a store, does not return", cl)
			break
		}
		cl.Sink = func(e observe.Event) {
			if e, ok := e.(observe.SessionEnded); ok && e.Reason == term.Stopped {
				closed[e.Session] = true
			}
		}
		if !s.within(lease+time.Second, cl.Close().Done, sim.CallsReturn, "Close of %s does not return", cl) ||
			!s.within(time.Second, func() bool { return cl.UnreportedEnd() == "" }, sim.EventsTellHistory, "%s is closed, but no event tells the end of its term of %q",
				cl, explanation(cl.UnreportedEnd)) {
			return
		}
	}
	for _, h := range s.StoreData().Inspect(s.Store.Now(), nil) {
		if closed[h.Session] {
			s.Violate(sim.NoUnusedLease, "the lease of %q is still held by %s after Close has returned", h.Name, h.Label)
		}
	}
	// The leases of crashed processes expire within a lease after the arrival of their last
	// message.
	s.RunFor(maxMessageDelay + lease)
	if held := s.StoreData().Inspect(s.Store.Now(), nil); len(held) > 0 {
		s.Violate(sim.NoUnusedLease, "the lease of %q is still held by %s after all clients were closed", held[0].Name, held[0].Label)
	}
}
