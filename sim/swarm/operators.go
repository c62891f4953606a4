package swarm

import (
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// operators is the state of a simulation in which operators pause, resume and step down a durable
// schedule and a task, and request runs of the schedule.
type operators struct {
	attempts int // of the schedule
	lastID   uint64
	requests map[uint64]*requestedRuns
	pausedAt map[termOf]uint64 // the pause that the store had when a term began
	starts   map[string]int    // of runs, by name
	reads    map[string]int    // by the name of a listener
}

type termOf struct {
	name  string
	token uint64
}

// requestedRuns are the runs for one request.
type requestedRuns struct {
	last    int // attempt
	stopped int // attempts that a handover may have stopped
}

const scheduledName, taskName = "a", "b"

// drawOperators completes a simulation of operators. As for jobs, the store keeps its data and leases.
func (s *Simulation) drawOperators() {
	if s.operators == nil || s.customStore {
		s.operators = nil
		return
	}
	s.faults.dataLosses, s.faults.otherServers, s.faults.clockJumps, s.faults.leaseRemovals = false, false, false, false
	s.operators = &operators{
		attempts: int(s.Choose("attempts", 4)), requests: map[uint64]*requestedRuns{}, pausedAt: map[termOf]uint64{},
		starts: map[string]int{}, reads: map[string]int{},
	}
	s.OnSend(func(from, _ actor.Ref, msg actor.Message) {
		if _, ok := msg.(*backend.ReadNotesRequest); ok && strings.HasSuffix(from.String(), "/listener") {
			s.operators.reads[strings.TrimSuffix(from.String(), "/listener")]++
		}
	})
}

func (s *Simulation) drawObeyingCode(cl *sim.Client, name string) sim.UserCode {
	code := sim.UserCode{AfterReturn: election.PolicyRestart, AfterFailure: election.PolicyRestart}
	if name == taskName {
		code.Task = func(t *term.Term) sim.TaskRun {
			s.checkNotPaused(cl, name, t.Token())
			if s.recovering || s.yes("task runs until it is cancelled") {
				return sim.TaskRun{Cleanup: cleanup}
			}
			return s.drawWatchdog(s.drawJobRun())
		}
		return code
	}
	options := schedule.Options{Durable: true}
	if n := s.operators.attempts; n > 0 {
		options.Attempts, options.Backoff = n, 50*time.Millisecond
	}
	if s.OneIn("drains", 3) {
		options.Drain = maxJobRun / 2
	}
	plan, err := schedule.NewPlan(name, schedule.Rate(tickInterval), options)
	if err != nil {
		panic(err)
	}
	code.Plan, code.Task = plan, func(*term.Term) sim.TaskRun { return s.drawWatchdog(s.drawJobRun()) }
	return code
}

// control returns the requests for a name that the store has now.
func (s *Simulation) control(name string) job.Control {
	return job.ParseControl(s.Model.ReadNotes(s.Store.Now(), []string{job.ControlName(name)})[0].Note.Text)
}

// operatorSink returns the receiver of a process's events.
func (s *Simulation) operatorSink(cl *sim.Client) observe.Sink {
	var running *requestedRuns
	return func(event observe.Event) {
		switch e := event.(type) {
		case observe.Elected:
			if e.Name == scheduledName || e.Name == taskName {
				s.operators.pausedAt[termOf{e.Name, e.Token}] = s.control(e.Name).Pause.ID
			}
		case observe.RunRequested:
			running = s.startRequest(cl, e)
		case observe.RunStarted:
			s.checkNotPaused(cl, e.Name, e.Token)
		case observe.RunEnded:
			running = nil
		case observe.HandoverStarted:
			if running != nil && e.Name == scheduledName {
				running.stopped++
			}
		}
	}
}

func (s *Simulation) checkNotPaused(cl *sim.Client, name string, token uint64) {
	s.operators.starts[name]++
	switch c := s.control(name); {
	case c.Pause.ID == 0:
	case c.Pause.ID == s.operators.pausedAt[termOf{name, token}]:
		s.Violate(sim.PauseHolds, "%s starts a run of %q in a term that began during its pause", cl, name)
	case c.Confirmed == job.Confirmation{Token: token, Own: c.Pause.ID, Skips: name == scheduledName}:
		s.Violate(sim.PauseHolds, "%s starts a run of %q after it has confirmed its pause", cl, name)
	}
}

func (s *Simulation) startRequest(cl *sim.Client, e observe.RunRequested) *requestedRuns {
	r, limit := s.operators.requests[e.Request], max(s.operators.attempts, 1)
	if limit > 1 {
		limit += r.stopped
	}
	c := s.control(e.Name)
	switch stored := c.Find(e.Request); {
	case e.Attempt <= r.last, e.Attempt > limit:
		s.Violate(sim.RequestRunsOnce, "%s starts attempt %d of request %d after attempt %d, with a limit of %d", cl, e.Attempt, e.Request, r.last, limit)
	case stored == nil || stored.State != job.RequestStarted || stored.Attempt != e.Attempt:
		s.Violate(sim.RequestRunsOnce, "%s starts attempt %d of request %d, but the store has %+v", cl, e.Attempt, e.Request, stored)
	}
	r.last = e.Attempt
	return r
}

// operate lets an operator make a request, from one of the processes, which may die meanwhile.
func (s *Simulation) operate() {
	if s.operators == nil {
		return
	}
	cl, name := s.Clients[s.Choose("operator", int64(len(s.Clients)))], s.names[s.Choose("operated name", 2)]
	if cl.Elections == nil || cl.Closing() {
		return
	}
	switch s.Choose("request", 7) {
	case 1:
		s.requestPause(cl, name)
	case 2, 3:
		cl.Request(name, resume)
	case 4, 5:
		s.requestRun(cl)
	case 6:
		if leader := s.Leader(name); leader != nil {
			requestStepDown(cl, leader.Elections[name].Term())
		}
	}
}

func (s *Simulation) requestPause(cl *sim.Client, name string) *sim.Reply {
	s.operators.lastID++
	p := job.Pause{ID: s.operators.lastID}
	return cl.Request(name, func(c *job.Control) { c.Pause = p })
}

func resume(c *job.Control) { c.Pause = job.Pause{} }

func (s *Simulation) requestRun(cl *sim.Client) *sim.Reply {
	s.operators.lastID++
	r := job.Request{ID: s.operators.lastID, Tick: 1, State: job.RequestNew}
	s.operators.requests[r.ID] = &requestedRuns{}
	return cl.Request(scheduledName, func(c *job.Control) {
		if before := c.Runs; c.Find(r.ID) == nil {
			if c.Runs = append(c.Runs, r); !c.HasRoom() {
				c.Runs = before
			}
		}
	})
}

func requestStepDown(cl *sim.Client, t *term.Term) *sim.Reply {
	token := t.Token()
	return cl.Request(t.Name(), func(c *job.Control) { c.StepDown = job.StepDown{Token: token} })
}

// obeysPause reports whether the leader of name has confirmed its pause, or runs if it has none.
// starts is an earlier number of its runs.
func (s *Simulation) obeysPause(name string, starts int) bool {
	leader, c := s.Leader(name), s.control(name)
	if leader == nil {
		return false
	}
	e := leader.Elections[name]
	if c.Pause.ID != 0 {
		want := job.Confirmation{Token: e.Term().Token(), Own: c.Pause.ID, Skips: name == scheduledName}
		return c.Confirmed == want && !e.RunsUntilCancelled()
	}
	return c.Confirmed == job.Confirmation{} && (s.operators.starts[name] > starts || e.RunsUntilCancelled())
}

func (s *Simulation) hasOpenRequest() bool {
	return slices.ContainsFunc(s.control(scheduledName).Runs, job.Request.IsOpen)
}

// checkOldRequests checks that what was stored during the faults takes effect without a further request.
func (s *Simulation) checkOldRequests() {
	s.RunFor(maxMessageDelay + 3*lease) // until the last operator has finished
	for _, name := range s.names {
		starts := s.operators.starts[name]
		s.within(maxRunDelay, func() bool {
			return s.obeysPause(name, starts) && (name == taskName || s.control(name).Pause.ID != 0 || !s.hasOpenRequest())
		}, sim.RequestsObeyed, "no leader of %q obeys %+v", name, s.control(name))
	}
}

// checkNewRequests makes each kind of request, and measures the time from its write.
func (s *Simulation) checkNewRequests() {
	cl, limit := s.Clients[0], s.Params.RenewInterval+s.Params.RenewInterval/10
	obeys := func(r *sim.Reply, what string, limit time.Duration, obeyed func() bool) {
		if s.within(lease, func() bool { return r.Done() && r.Err() == nil }, sim.RequestsObeyed, "%s is not stored", what) {
			s.within(limit, obeyed, sim.RequestsObeyed, "%s has no effect within %v", what, limit)
		}
	}
	for _, name := range s.names {
		// The control is locked for a while, so that a poll comes between the operator's two writes.
		blocker := s.Clients[1].Lock(false, job.ControlName(name))
		s.RunFor(lease / 10)
		s.In(limit, func() { blocker.Release() })
		obeys(s.requestPause(cl, name), "a pause of "+name, limit, func() bool { return s.control(name).Confirmed.Own == s.operators.lastID })
		s.RunFor(lease)
		if s.Err() != nil || !s.within(lease, func() bool { return s.obeysPause(name, 0) }, sim.RequestsObeyed, "%q goes on during its pause", name) {
			return
		}
		e := s.Leader(name).Elections[name]
		t := e.Term()
		obeys(requestStepDown(cl, t), "a step-down of "+name, limit, func() bool { return e.Term() != t })
		s.RunFor(lease)
		starts := s.operators.starts[name]
		obeys(cl.Request(name, resume), "resuming "+name, maxRunDelay, func() bool { return s.obeysPause(name, starts) })
	}
	s.within(maxRunDelay, func() bool { return !s.hasOpenRequest() }, sim.RequestsObeyed, "requested runs stay open")
	r := s.requestRun(cl)
	runs := s.operators.requests[s.operators.lastID]
	obeys(r, "a requested run", limit+maxJobRun, func() bool { return runs.last > 0 })
	if s.Err() != nil {
		return
	}
	s.Leader(scheduledName).Elections[scheduledName].StepDown(0)
	s.RunFor(2 * lease)
	if c := s.control(scheduledName); s.Err() == nil && (runs.last != 1 || c.Find(s.operators.lastID).State != job.RequestSucceeded) {
		s.Violate(sim.RequestRunsOnce, "a request that has succeeded in a handover had %d attempts, and the store has %+v", runs.last, c)
	}
}

// checkListening counts the reads of each client while nothing changes.
func (s *Simulation) checkListening() {
	const intervals = 10
	clear(s.operators.reads)
	s.RunFor(intervals * s.Params.RenewInterval)
	for _, cl := range s.Clients {
		most := 0
		if s.Leader(scheduledName) == cl || s.Leader(taskName) == cl {
			most = intervals + 1 // its clock may be fast
		}
		if reads := s.operators.reads[cl.String()]; s.Err() == nil && (reads > most || most > 0 && reads == 0) {
			s.Violate(sim.CheapListening, "%s reads requests %d times in %d renew intervals, want up to %d", cl, reads, intervals, most)
		}
	}
}
