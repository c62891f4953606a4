package week_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

const (
	day           = 24 * time.Hour
	reportHour    = 3 * time.Hour
	backoff       = 15 * time.Second
	lateTickDelay = 30 * time.Second // enough for a late tick to start
)

// world is one week in progress.
type world struct {
	week
	start       time.Time // Monday at midnight
	clock       *leaseClock
	store       store
	server      *server // of the memory store, or nil
	agenda      []action
	goroutines  sync.WaitGroup
	deploying   chan struct{} // has an element during a deployment
	failingOver chan struct{} // has an element during a failover
	operator    *operator
	dashboard   *jobs.Operator // of the judge
	disconnect  func()         // of the dashboard
	program     program
	size        int // the number of machines that get a replica

	mu sync.Mutex // guards the rest
	ledger
	replicas     []*replica  // all that were started
	outages      []*outage   // the current ones
	causes       []*cause    // the current ones
	deadlocks    []*deadlock // that wait for work
	queues       map[string]int
	queuesGrown  chan struct{}
	exportTimes  []exportTime // the edits so far
	tableChanged chan struct{}
	workEnded    chan struct{} // closed and replaced each time
	load         int           // see heavyLoad
	loadEnds     time.Time
	hangEnds     time.Time // see hang
	busy         int       // number of actions that have not returned
	restsAt      time.Time // when all that has happened has had its consequences
	over         bool
}

// action is something that happens at a time of the week.
type action struct {
	at time.Duration
	do func()
}

// program is what the replicas run.
type program interface {
	// serve starts all that runs until the client is closed.
	serve(r *replica, client *simba.Client) (*service, error)
	// traffic sends a few requests.
	traffic()
}

// newWorld returns a world with the week's service, whose agenda starts the replicas. It must be
// called in a synctest bubble.
func newWorld(plan week, newStore func(*leaseClock) store) *world {
	time.Sleep(2 * day) // a bubble begins on a Saturday
	w := &world{
		week: plan, start: time.Now(), clock: newLeaseClock(plan.Seed), deploying: make(chan struct{}, 1),
		ledger: newLedger(), queues: make(map[string]int), queuesGrown: make(chan struct{}),
		tableChanged: make(chan struct{}), workEnded: make(chan struct{}), failingOver: make(chan struct{}, 1),
	}
	w.store, w.program, w.size = newStore(w.clock), w, machines
	w.operator = newOperator(w)
	direct, disconnect := w.store(&link{clock: w.clock, fault: func() (storeFault, time.Duration) { return "", 0 }})
	if l, ok := direct.(exchangingLink); ok {
		w.server = l.store
	}
	w.dashboard, w.disconnect = jobs.New(direct), disconnect
	for machine := range machines {
		w.at(0, func() { w.supervise(machine) })
	}
	return w
}

// live lets a week pass, and returns its ledger. It must be called in a synctest bubble.
func live(plan week, newStore func(*leaseClock) store) *ledger {
	w := newWorld(plan, newStore)
	for night := range 7 {
		w.trafficAround(time.Duration(night)*day + reportHour)
	}
	for _, e := range plan.Events {
		e.plan(w)
	}
	slices.SortStableFunc(w.agenda, func(a, b action) int { return cmp.Compare(a.at, b.at) })
	for _, a := range w.agenda {
		if !w.passTime(w.start.Add(a.at)) {
			break
		}
		w.begin(a.do)
	}
	w.passTime(w.start.Add(7*day + time.Hour))
	w.shutDown()
	return &w.ledger
}

// at puts an action on the agenda. The world is not at rest until do has returned.
func (w *world) at(at time.Duration, do func()) { w.agenda = append(w.agenda, action{at, do}) }

func (w *world) begin(do func()) {
	w.do(func() { w.busy++ })
	w.goroutines.Go(func() {
		do()
		w.do(func() {
			w.busy--
			w.stayAwake(w.renewInterval())
		})
	})
}

// passTime waits until t, and lets the judge look meanwhile. It reports whether all is well.
func (w *world) passTime(t time.Time) bool {
	const (
		step     = 20 * time.Second
		warmUp   = 35 * time.Second // schedules read the wall clock every 30 seconds
		restless = 3 * time.Hour
	)
	for began := time.Now(); time.Now().Before(t) && !w.hasFailed(); {
		if w.isAtRest() && time.Until(t) > 2*warmUp && w.judgeAtRest() {
			if *skipIdle {
				w.clock.skipTo(t.Add(-warmUp))
			}
			time.Sleep(time.Until(t))
			break
		}
		time.Sleep(min(step, time.Until(t)))
		if time.Until(t) > time.Second && w.random(*lookEvery) == 0 {
			w.judgeStates(false)
		}
		if time.Since(began) > restless {
			w.do(func() { w.fail("the service has not come to rest for %v", restless) })
		}
	}
	return !w.hasFailed()
}

// settleTime is the time in which Simba must react to anything: a takeover, and then a back-off.
func (w *world) settleTime() time.Duration {
	return w.Lease + w.renewInterval()*3/2 + 2*backoff + 10*time.Second
}

func (w *world) renewInterval() time.Duration { return cmp.Or(w.Renew, w.Lease/3) }

// stayAwake prevents a rest for d. The caller holds w.mu.
func (w *world) stayAwake(d time.Duration) {
	if t := time.Now().Add(d); t.After(w.restsAt) {
		w.restsAt = t
	}
}

func (w *world) isAtRest() (yes bool) {
	w.do(func() {
		yes = w.busy == 0 && len(w.efforts) == 0 && len(w.openRuns()) == 0 && time.Now().After(w.restsAt)
	})
	return yes
}

func (w *world) hasFailed() (yes bool) {
	w.do(func() { yes = len(w.failures) > 0 })
	return yes
}

// shutDown ends all processes.
func (w *world) shutDown() {
	watchdog := time.AfterFunc(day, func() { panic(fmt.Sprintf("the processes do not end after %#v", w.week)) })
	defer watchdog.Stop()
	w.do(func() { w.over, w.outages = true, nil })
	for idle := false; !idle; time.Sleep(time.Minute) {
		w.do(func() {
			for _, r := range w.replicas {
				r.terminate()
			}
			idle = w.busy == 0
		})
	}
	w.goroutines.Wait()
	w.operator.disconnect()
	w.disconnect()
}

// connect returns the store as a process on a machine sees it, as long as it is alive.
func (w *world) connect(machine int, alive context.Context) (simba.Store, func()) {
	return w.store(&link{clock: w.clock, fault: func() (storeFault, time.Duration) {
		if alive.Err() != nil {
			return refuses, 0
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, o := range w.outages {
			if includes(o.Machine, machine) {
				return o.Fault, o.Latency
			}
		}
		return "", 0
	}})
}

// options returns the options of a client.
func (w *world) options(label string, alive context.Context) []simba.Option {
	monitor := &monitor{w: w, process: label, alive: alive}
	options := []simba.Option{
		simba.WithLabel(label), simba.WithLease(w.Lease), simba.WithClock(w.clock),
		simba.WithLogger(slog.New(monitor)), simba.WithEvents(monitor.count),
	}
	if w.Renew > 0 {
		options = append(options, simba.WithRenewInterval(w.Renew), simba.WithMargin(w.Margin), simba.WithDrift(w.Drift))
	}
	return options
}

// do calls f with w.mu held.
func (w *world) do(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// tell adds a line to the story of the week. The caller holds w.mu.
func (w *world) tell(who, format string, args ...any) {
	w.stayAwake(w.renewInterval() + time.Second)
	w.story = append(w.story, line{time.Now(), who, format, args})
}

// fail records that a rule is broken. The caller holds w.mu.
func (w *world) fail(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if !w.over {
		w.failures = append(w.failures, text)
		w.tell("JUDGE", "%s", text)
	}
}
