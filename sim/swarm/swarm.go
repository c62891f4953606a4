// Package swarm runs simulations with random faults, and looks for one that violates an
// invariant.
//
// Each class of faults occurs in half of the simulations only (swarm testing, Groce and
// others, 2012), because some faults hide others.
package swarm

import (
	"fmt"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
)

// Simulation is a random simulation: a few clients that contend for the same names, a crowd that
// locks them, or a group whose members share partitions. It has random faults, and then a time without faults in which everything must
// recover.
type Simulation struct {
	*sim.Cluster

	names         []string
	lockSets      [][]string // the sets of names that a lock may acquire
	faults        faults
	pendingCalls  []pendingCall
	locks         []clientLock
	triggers      []trigger
	recovering    bool            // all faults have ended
	outage        bool            // the store is down
	durable       map[string]bool // names with a durable schedule
	storeNotifies bool            // the store still has all subscriptions, so it notifies each candidate of a free name
	customStore   bool            // see Config.Store
	noQueues      bool            // the custom store has none
	slowElections bool            // elections lag behind, and the network has no delay
	shortRenewals bool            // some renewals grant less than the lease
	jobs          *jobs           // nil unless the clients use Once, checkpoints and retries
	crowd         *crowd          // nil in a simulation of elections
	fleet         *fleet          // nil unless the members of the group differ
	permits       *permits        // nil unless the clients use a semaphore or read-write lock
	limiter       *limiter        // nil unless the clients use a limiter
	operators     *operators      // nil unless operators make requests
	set           *scheduleSet    // nil unless the clients share a set of schedules
	partitions    int             // of the group that the clients share; 0 in a simulation without a group
}

// faults has the classes of faults that can occur in this simulation. A class has no effect
// until an action uses it, so the harmless choice is to have all of them.
type faults struct {
	pauses, sleeps, crashes, cuts                    bool
	storeRestarts, storePauses, clockJumps           bool
	outages, dataLosses, leaseRemovals, otherServers bool
	clockRates, closes, locks, drops                 bool
	panics, reentrantCalls, refusals, ignoredCancels bool
	writes, hangs                                    bool
}

// pendingCall is a call of a user that must return.
type pendingCall struct {
	what       string
	client     *sim.Client
	generation int // of the client
	reply      *sim.Reply
}

type clientLock struct {
	*sim.Lock
	client     *sim.Client
	generation int
}

const (
	lease = 3 * time.Second
	// maxMessageDelay is the longest time that a message takes. It is longer than a lease.
	maxMessageDelay = 4 * time.Second
	// maxTaskDuration is the longest time that a task takes if it ignores its context.
	maxTaskDuration = 5 * time.Second
	// actionCount is the number of random actions and faults.
	actionCount = 25
	// noteErrorOdds lets most steps with several calls for notes meet an error, and still finish.
	noteErrorOdds = 4
)

// New draws a simulation. Run runs it.
func New(c sim.Chooser) *Simulation { return NewWithLog(c, nil) }

// NewWithLog is like New. It calls log for each thing that happens, unless log is nil.
func NewWithLog(c sim.Chooser, log func(sim.Entry)) *Simulation { return Config{}.New(c, log) }

// New draws a simulation with this configuration, like [NewWithLog].
func (config Config) New(c sim.Chooser, log func(sim.Entry)) *Simulation {
	p := session.Defaults(lease)
	if config.Resend {
		p.ResendAfter = p.RenewInterval / 4
	}
	p.Drift = 0.02
	if c.Choose("margin", 2) == 1 {
		p.Margin = 0 // the drift alone must be enough, to the nanosecond
	}
	s := &Simulation{Cluster: sim.NewCluster(c, p), storeNotifies: true, durable: make(map[string]bool)}
	s.OnArrive(s.triggerHook(true))
	s.OnDeliver(s.triggerHook(false))
	s.names = []string{"a", "b"}
	switch s.Choose("many names", 32) { // the rare kinds of simulations
	case 25:
		if config.Store == nil { // a limiter needs extended notes
			s.drawLimiter()
		}
	case 26:
		s.drawSemaphore()
	case 27:
		if config.Store == nil { // the checks need queues
			s.drawSet()
		}
	case 28:
		s.operators = &operators{}
	case 29:
		s.drawFleet()
	case 30:
		s.drawRWLock()
	case 31:
		for i := range 20 {
			s.names = append(s.names, fmt.Sprint("n", i))
		}
		switch s.Choose("crowd", 4) {
		case 1, 3:
			s.crowd = &crowd{manyNames: s.yes("new names")}
		case 2:
			s.drawGroup()
		}
	}
	s.lockSets = [][]string{{"x"}, {"x", "y"}, {"y", "z"}, {"x", "z"}}
	switch s.Choose("lag", 5) { // 0 and 1: no lag
	case 2:
		s.Lag = func(actor.Ref) time.Duration { return s.drawLag(50, 100*time.Millisecond) }
	case 3:
		s.Lag = func(actor.Ref) time.Duration { return s.drawLag(4, 200*time.Microsecond) }
	case 4:
		s.Lag, s.slowElections = s.slowElectionLag, true
	}
	s.drawFaults()
	if s.set != nil && s.set.limit.Runs > 0 || s.limiter != nil { // a limit holds only while the store keeps its data
		s.faults.dataLosses, s.faults.otherServers, s.faults.clockJumps = false, false, false
	}
	s.drawNet()
	s.drawStore()
	if config.Store != nil {
		s.useCustomStore(config.Store())
	}
	if s.drawOperators(); s.operators == nil && s.limiter == nil {
		s.drawJobs()
	}
	switch s.Choose("errors of notes, or hangs", 8) {
	case 4, 5:
		s.StoreFaults.NoteFailOneIn = noteErrorOdds
	case 6, 7:
		s.faults.hangs = true
	}
	if log != nil {
		s.Cluster.Log(log)
	}
	s.drawClients()
	return s
}

func (s *Simulation) drawFaults() {
	for _, f := range []struct {
		name string
		on   *bool
	}{
		{"pauses", &s.faults.pauses}, {"sleeps", &s.faults.sleeps}, {"crashes", &s.faults.crashes}, {"cuts", &s.faults.cuts},
		{"store restarts", &s.faults.storeRestarts}, {"store pauses", &s.faults.storePauses}, {"clock jumps", &s.faults.clockJumps}, {"outages", &s.faults.outages},
		{"data losses", &s.faults.dataLosses}, {"deleted leases", &s.faults.leaseRemovals}, {"other servers", &s.faults.otherServers}, {"clock rates", &s.faults.clockRates}, {"closes", &s.faults.closes},
		{"locks", &s.faults.locks}, {"drops", &s.faults.drops}, {"panics", &s.faults.panics}, {"reentrant calls", &s.faults.reentrantCalls},
		{"refused callbacks", &s.faults.refusals}, {"ignored contexts", &s.faults.ignoredCancels}, {"writes", &s.faults.writes},
	} {
		*f.on = !s.yes("no " + f.name)
	}
}

func (s *Simulation) drawNet() {
	faults := &s.Net.Faults
	switch s.Choose("delay kind", 5) {
	case 1:
		faults.Delay = sim.Constant(20 * time.Millisecond)
	case 2:
		faults.Delay = sim.Uniform(0, 100*time.Millisecond)
	case 3:
		faults.Delay = sim.Exponential(30 * time.Millisecond)
	case 4:
		heavy := sim.Pareto(5*time.Millisecond, 1.2)
		faults.Delay = func(u float64) time.Duration { return min(heavy(u), maxMessageDelay) }
	}
	if s.slowElections {
		faults.Delay = nil
	}
	faults.Stall = sim.Uniform(0, maxMessageDelay)
	faults.StallOneIn = s.drawOdds("stalled messages", 10)
	faults.LoseOneIn = s.drawOdds("lost messages", 10)
	faults.DuplicateOneIn = s.drawOdds("duplicated messages", 5)
}

// slowElectionLag returns the lag of a simulation in which an election can take longer to
// handle a message than the store takes to answer one.
func (s *Simulation) slowElectionLag(to actor.Ref) time.Duration {
	if strings.Contains(to.String(), "/election ") {
		return s.drawLag(3, 20*time.Millisecond)
	}
	return s.drawLag(2, 200*time.Microsecond)
}

// drawLag draws how long a message waits for its actor: up to 20µs, and with a probability of
// 1/odds up to long, like a message to a goroutine that is not scheduled.
func (s *Simulation) drawLag(odds int64, long time.Duration) time.Duration {
	switch {
	case s.recovering:
		return 0
	case s.OneIn("long lag", odds):
		return s.upTo("lag of a step", long)
	}
	return s.upTo("lag of a step", 20*time.Microsecond)
}

func (s *Simulation) drawStore() {
	config := memory.Config{Wall: s.StoreWallClock}
	if s.yes("shorter leases") {
		s.MaxLease = s.drawMaxLease()
	}
	if s.yes("tokens count from 1") {
		config.Wall = nil
		s.faults.dataLosses, s.faults.otherServers = false, false // tokens would start at 1 again
	}
	s.ConfigureStore(config)
	s.Withholds = s.yes("withholds leases")
	s.StoreFaults.FailOneIn = s.drawOdds("errors", 10)
	if s.OneIn("slow store", 4) {
		s.StoreFaults.AnswerDelay = sim.Exponential(50 * time.Millisecond)
	}
	s.StoreFaults.NoNotifications = s.OneIn("no notifications", 4)
	s.StoreFaults.NoTokens = s.OneIn("no tokens in notifications", 4)
	s.StoreFaults.Exchanges = s.OneIn("exchanges", 3)
	if s.shortRenewals = s.OneIn("short renewals", 4); s.shortRenewals {
		s.StoreFaults.ShortRenewalOneIn = 5
	}
}

func (s *Simulation) drawMaxLease() time.Duration { return lease - s.upTo("shorter", 2*time.Second) }

func (s *Simulation) drawClients() {
	first := s.NewClient("client-0", s.drawUptime(), s.drawRate())
	s.electAll(first)
	count := 3
	switch {
	case s.crowd != nil:
		count += int(s.Choose("more clients", maxCrowd-2))
	case s.permits != nil:
		count += int(s.Choose("more clients", 3))
	case s.fleet != nil:
		count = 2 + int(s.Choose("members", maxFleet-1))
	case s.partitions > 0:
		count = 1 + int(s.Choose("members", maxMembers))
	}
	for i := 1; i < count; i++ {
		name := fmt.Sprint("client-", i)
		var cl *sim.Client
		if i == 1 && s.OneIn("same machine", 4) {
			cl = s.NewClientOn(first.NewSibling(name))
		} else {
			cl = s.NewClient(name, s.drawUptime(), s.drawRate())
		}
		s.electAll(cl)
	}
}

// drawUptime draws what the clock of a machine reads at the start: up to about 14 months. Near zero,
// code that confuses an instant with a duration still works. The decision keeps its range, which
// recorded traces depend on.
func (s *Simulation) drawUptime() time.Duration { return 10_007 * s.upTo("offset", time.Hour) }

// upTo draws a duration from 0 to d.
func (s *Simulation) upTo(label string, d time.Duration) time.Duration {
	return time.Duration(s.Choose(label, int64(d)+1))
}

// drawDuration draws the length of a fault, or of the time between two: up to d. For the
// choice 0 it is three quarters of d, which is often enough to cause a failure. So fewer
// decisions are left after shrinking.
func (s *Simulation) drawDuration(label string, d time.Duration) time.Duration {
	if drawn := s.upTo(label, d); drawn > 0 {
		return drawn
	}
	return d / 4 * 3
}

// yes returns true with a probability of one half.
func (s *Simulation) yes(label string) bool { return s.Choose(label, 2) == 1 }

// drawOdds draws the odds of a fault for the whole simulation: one in n, or 0 for never.
func (s *Simulation) drawOdds(label string, n int64) int64 {
	if s.yes(label) {
		return n
	}
	return 0
}

// drawRate draws the rate of a clock: as fast or as slow as the drift allows, or exact.
func (s *Simulation) drawRate() float64 {
	switch s.Choose("rate", 3) {
	case 1:
		return 1 + s.Params.Drift
	case 2:
		return 1 - s.Params.Drift
	}
	return 1
}

// Run runs the simulation, ends all faults, and checks that everything recovers. It returns
// a [*sim.Violation] if an invariant was violated.
func (s *Simulation) Run() error {
	actions := actionCount
	if s.crowd != nil || s.partitions > 0 && s.fleet == nil {
		actions = crowdActions
	}
	for range actions {
		s.NextPhase()
		s.useLocks()
		s.usePermits()
		s.useLimiter()
		s.useKeys()
		s.operate()
		s.RunFor(s.drawDuration("phase length", 1500*time.Millisecond))
		if s.Err() != nil {
			return s.Err()
		}
		s.doRandomAction()
	}
	s.recoverAndCheck()
	return s.Err()
}
