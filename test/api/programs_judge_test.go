package api_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

const (
	tolerance     = time.Second // for the reaction of a client, whose clock may lag
	checkInterval = 100 * time.Millisecond
	storeInterval = time.Second // for checks that read the store
)

// judge checks the invariants of a program. mu guards all fields, and the fields of clients and users that say so.
type judge struct {
	p *program

	mu      sync.Mutex
	checks  int // so far
	clients []*programClient
	terms   map[*simba.Term]*programClient // those that the user's code has seen and that may be valid
	runs    map[*run]struct{}              // callbacks, tasks and functions that run now
	calls   map[*apiCall]struct{}          // in progress
	unused  map[backend.Lease]int          // for how many checks in a row the store has had a lease that no code uses
}

// clientRecord is what the judge knows of a client.
type clientRecord struct {
	opened    time.Time
	sizes     map[string]int              // of the new client; see [sizesOf]
	idle      bool                        // the client has nothing to do
	leads     map[string]uint64           // name -> token, by the events
	handovers map[backend.Lease]time.Time // when the time for a handover is up
	started   map[backend.Lease]int       // how many tasks have started, by the events
	seen      map[backend.Lease]int       // the same, by the user's code
	renewals  int
	pending   int  // events that the slow receiver has not got yet
	complete  bool // the last event has come

	handoverBegan map[backend.Lease]time.Time
	failedRuns    map[backend.Lease]failedRun // whose event RunEnded has not come yet
}

// run is a callback, a task or a function that runs now.
type run struct {
	user *user
	what string
	ctx  context.Context
	term *simba.Term
	late int // number of checks in a row at which the context should have been cancelled

	promised actor.Instant // the latest end of the term that Remaining has announced during the run
	expires  actor.Instant // the deadline of the term, at the last check before its end
}

func (r *run) String() string { return fmt.Sprintf("%s of %v", r.what, leaseOf(r.term)) }

// apiCall is a call in progress.
type apiCall struct {
	client *programClient
	what   string
	began  time.Time
}

func newJudge(p *program) *judge {
	return &judge{
		p: p, terms: make(map[*simba.Term]*programClient), runs: make(map[*run]struct{}), calls: make(map[*apiCall]struct{}),
		unused: make(map[backend.Lease]int),
	}
}

func newClientRecord() clientRecord {
	return clientRecord{
		leads: make(map[string]uint64), handovers: make(map[backend.Lease]time.Time),
		started: make(map[backend.Lease]int), seen: make(map[backend.Lease]int),
		handoverBegan: make(map[backend.Lease]time.Time), failedRuns: make(map[backend.Lease]failedRun),
	}
}

func leaseOf(t *simba.Term) backend.Lease { return backend.Lease{Name: t.Name(), Token: t.Token()} }

// violate fails the test.
func (j *judge) violate(i sim.Invariant, format string, args ...any) {
	j.p.t.Helper()
	if !j.p.t.Failed() { // the others are usually consequences of the first one
		j.p.t.Errorf("invariant %d, %s: %s", i.Number, i.Name, fmt.Sprintf(format, args...))
	}
}

// locked calls f with the lock that guards the models.
func (j *judge) locked(f func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	f()
}

// logf prints what happens, with the flag -program-log.
func (j *judge) logf(c *programClient, format string, args ...any) {
	if *programLogs {
		j.p.t.Logf("%12v %s: %s", time.Until(j.p.end), c.id, fmt.Sprintf(format, args...))
	}
}

// opened is called with a new client, before it is used.
func (j *judge) opened(c *programClient) {
	j.mu.Lock()
	c.record.opened = time.Now()
	j.clients = append(j.clients, c)
	j.mu.Unlock()
	j.awaitCheckSizes(c)
}

// event checks that the events of a client tell its history.
func (j *judge) event(c *programClient, e observe.Record) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.logf(c, "%s %T%+v", e.Kind, e.Event, e.Event)
	r, lease := &c.record, backend.Lease{Name: e.Name, Token: e.Token}
	if r.complete {
		j.violate(sim.EventsTellHistory, "%s: %T comes after the last event", c.id, e.Event)
	}
	token, leads := r.leads[e.Name]
	switch m := e.Event.(type) {
	case observe.Elected:
		if leads {
			j.violate(sim.EventsTellHistory, "%s: %v begins before the end of token %d", c.id, lease, token)
		}
		r.leads[e.Name] = e.Token
	case observe.Revoked:
		if !leads || token != e.Token {
			j.violate(sim.EventsTellHistory, "%s: %v ends and has not begun", c.id, lease)
		}
		if j.p.calm && !m.Reason.Voluntary() {
			j.violate(sim.OneReason, "%s: %v ends for the reason %v, although nothing has failed", c.id, lease, m.Reason)
		}
		delete(r.leads, e.Name)
	case observe.Renewed:
		r.renewals++
	case observe.HandoverStarted:
		r.handovers[lease] = e.Time.Add(m.Remaining)
		r.handoverBegan[lease] = e.Time
	case observe.RunEnded:
		r.runEnded(lease, m, j.p.lag)
	case observe.TaskStarted:
		if e.Kind == observe.KindElection {
			r.started[lease]++
		}
	case observe.EngineFailed:
		if !errors.Is(m.Err, errUnavailable) {
			j.violate(sim.ReachableStates, "%s: %v", c.id, m.Err)
		}
	case observe.Closed:
		r.complete = true
	}
}

// countEvent is called for each event by the first receiver with 1, and by the slow one with -1.
func (j *judge) countEvent(c *programClient, n int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	c.record.pending += n
}

// enter begins a callback, a task or a function, and returns a function to call at its end.
func (j *judge) enter(u *user, what string, ctx context.Context, t *simba.Term) (leave func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	c, r := u.client, &run{user: u, what: what, ctx: ctx, term: t, promised: actor.MinInstant, expires: expiry(t)}
	j.logf(c, "%v begins", r)
	if u.ended {
		j.violate(sim.PairedCallbacks, "%s: %v begins after the end", c.id, r)
	}
	for other := range j.runs {
		switch {
		case other.user.client != c || other.user.name != u.name || other.what == "function":
		case other.term != t:
			j.violate(sim.OneTask, "%s: %v begins while %v runs", c.id, r, other)
		case what != "OnRevoked" || other.what == "OnRevoked":
			j.violate(sim.PairedCallbacks, "%s: %v begins while %s runs", c.id, r, other.what)
		}
	}
	if what == "task" && u.countsRuns {
		c.record.seen[leaseOf(t)]++
	}
	if what != "OnRevoked" {
		j.terms[t] = c
		j.checkTerms()
	}
	j.runs[r] = struct{}{}
	return func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.logf(c, "%v returns", r)
		delete(j.runs, r)
	}
}

func (j *judge) elected(u *user, t *simba.Term) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if u.current != nil {
		j.violate(sim.PairedCallbacks, "%s: OnElected of %v follows that of %v", u.client.id, leaseOf(t), leaseOf(u.current))
	}
	u.current = t
}

func (j *judge) revoked(u *user, t *simba.Term, r simba.Reason) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if u.current != t || t.Reason() != r || r == simba.ReasonNone {
		j.violate(sim.PairedCallbacks, "%s: OnRevoked of %v for the reason %v; it has ended for %v, or its OnElected was not the last one", u.client.id, leaseOf(t), r, t.Reason())
	}
	u.current = nil
}

// stopped is called when Stop has returned. A task that ignores its context may still run.
func (j *judge) stopped(u *user) {
	j.mu.Lock()
	defer j.mu.Unlock()
	u.ended = true
	if u.current != nil {
		j.violate(sim.PairedCallbacks, "%s: Stop has returned before OnRevoked of %v", u.client.id, leaseOf(u.current))
	}
	for r := range j.runs {
		if r.user == u && r.what != "task" {
			j.violate(sim.PairedCallbacks, "%s: Stop has returned before %v", u.client.id, r)
		}
	}
}

// done is called when the election has ended.
func (j *judge) done(u *user) {
	j.stopped(u)
	j.mu.Lock()
	defer j.mu.Unlock()
	for r := range j.runs {
		if r.user == u {
			j.violate(sim.OneTask, "%s: the election has ended before %v", u.client.id, r)
		}
	}
}

// holds adds the term of a lock.
func (j *judge) holds(c *programClient, t *simba.Term) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.terms[t] = c
	j.checkTerms()
}

// released checks that the lease of a term is free when a call that ends the term has returned.
func (j *judge) released(c *programClient, t *simba.Term) {
	if t == nil || t.Reason() != simba.ReasonNone && !t.Reason().Voluntary() {
		return
	}
	h := j.p.holder(t.Name())
	if s := c.Snapshot(); t.Reason() == simba.ReasonNone || h.Held && h.Token == t.Token() && s.Session == t.Session() {
		j.violate(sim.FreeAfterReturn, "%s: a call has returned, but %v has the reason %v, and the holder is %+v", c.id, leaseOf(t), t.Reason(), h)
	}
}

// call makes a call of the client that must return.
func (j *judge) call(c *programClient, what string, f func()) {
	a := &apiCall{c, what, time.Now()}
	j.mu.Lock()
	j.logf(c, "%s", what)
	j.calls[a] = struct{}{}
	j.mu.Unlock()
	defer func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.logf(c, "%s has returned", what)
		delete(j.calls, a)
	}()
	f()
}

// expect checks the error of a call. After Close, it may also be [simba.ErrClosed].
func (j *judge) expect(c *programClient, err, want error) {
	closed := errors.Is(err, simba.ErrClosed) && c.closing.Load() != nil
	if !closed && (want == nil || !errors.Is(err, want)) {
		j.p.t.Errorf("%s: a call returned %v, want %v", c.id, err, want)
	}
}

// run checks the invariants again and again.
func (j *judge) run(stop <-chan struct{}) {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
			synctest.Wait()
			j.check()
		}
	}
}

func (j *judge) check() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.checkTerms()
	for r := range j.runs {
		j.checkRun(r)
		j.checkPromise(r)
	}
	for _, c := range j.clients {
		if c.record.idle {
			j.checkSizes(c)
		}
	}
	if j.checks++; j.p.calm && j.checks%int(storeInterval/checkInterval) == 0 {
		j.checkUnused()
	}
	for a := range j.calls {
		j.checkCall(a)
	}
}

// checkCall checks that a call returns. The caller holds mu.
func (j *judge) checkCall(a *apiCall) {
	took := time.Since(a.began)
	waits := slices.Contains([]string{"Lock", "TryLock", "LockAll", "Holders"}, a.what)
	if closing := a.client.closing.Load(); closing != nil && waits && min(took, time.Since(*closing)) > tolerance {
		j.violate(sim.CallsReturn, "%s: %s has not returned %v after the call of Close", a.client.id, a.what, time.Since(*closing))
	}
	if took > 10*time.Minute {
		// The test cannot end, because the goroutine of the call cannot.
		panic(fmt.Sprintf("program %d: invariant %d, %s: %s of %s has not returned for %v", j.p.seed, sim.CallsReturn.Number, sim.CallsReturn.Name, a.what, a.client.id, took))
	}
}

// checkTerms checks that one term of each name is valid at most. The caller holds mu.
func (j *judge) checkTerms() {
	valid := make(map[string]*simba.Term)
	for t, c := range j.terms {
		if c.exact() >= expiry(t) {
			if t.Reason() != simba.ReasonNone {
				delete(j.terms, t)
			}
			continue
		}
		if other := valid[t.Name()]; other != nil {
			j.violate(sim.OneValidTerm, "%v of %s and %v of %s are valid", leaseOf(t), c.id, leaseOf(other), j.terms[other].id)
		}
		valid[t.Name()] = t
	}
}

// checkRun checks that a term does not end too early while code runs, and that the context of the code is cancelled in time, and for a
// reason. The caller holds mu.
func (j *judge) checkRun(r *run) {
	if r.what == "OnRevoked" {
		return
	}
	c := r.user.client
	timeUp, handover := c.record.handovers[leaseOf(r.term)]
	mustCancel := handover
	if closing := c.closing.Load(); r.what == "function" && closing != nil {
		timeUp, handover = closing.Add(c.lease), true
		mustCancel = time.Since(*closing) >= firstPhaseOf(c.Client)
	}
	// A lock has no event for its handover. After a stall, it is released when its time is over.
	isOver := r.what == "function" && hasStalled(r.term) && c.exact().Add(tolerance) >= r.expires
	if r.term.Reason() == simba.ReasonNone {
		r.expires = expiry(r.term)
	}
	if r.term.Reason().Voluntary() && !isOver && (!handover || time.Until(timeUp) > tolerance) {
		j.violate(sim.HandoverInOrder, "%s: the term has ended while %v runs, which had %v left", c.id, r, time.Until(timeUp))
	}
	var ended *simba.EndedError
	switch cause := context.Cause(r.ctx); {
	case cause != nil && !handover && !errors.As(cause, &ended) && r.what != "function":
		j.violate(sim.HandoverInOrder, "%s: the context of %v was cancelled without a reason: %v", c.id, r, cause)
	case cause != nil, !mustCancel && c.exact() < expiry(r.term):
		r.late = 0
	case r.late > int(2*tolerance/checkInterval):
		j.violate(sim.HandoverInOrder, "%s: the context of %v was not cancelled", c.id, r)
	default:
		r.late++
	}
}

// checkPromise checks that a client does not choose to end a term under running code sooner than
// Remaining has said. The caller holds mu.
func (j *judge) checkPromise(r *run) {
	if r.what == "OnRevoked" || j.p.lag > 0 { // the judge must not wait for a lagging clock
		return
	}
	now := r.user.client.exact()
	if r.term.Reason().Voluntary() && r.promised > now.Add(checkInterval) {
		j.violate(sim.HandoverInOrder, "%s: the term has ended while %v runs, %v sooner than promised", r.user.client.id, r, r.promised.Sub(now))
	}
	r.promised = max(r.promised, now.Add(r.term.Remaining()))
}

// firstPhaseOf returns how long a closing client waits at most before it cancels the functions under
// locks. All goroutines must be waiting.
func firstPhaseOf(c *simba.Client) time.Duration {
	return time.Duration(reflect.ValueOf(c).Elem().FieldByName("life").Elem().FieldByName("firstPhase").Int())
}

// expiry returns when a term ends without a further renewal. It does not read the client's clock, which may lag.
func expiry(t *simba.Term) actor.Instant { return term.ExpiresAt((*term.Term)(t)) }

func hasStalled(t *simba.Term) bool { return term.HasStalled((*term.Term)(t)) }

// checkSizes checks that nothing is left in an idle client. The caller holds mu.
func (j *judge) checkSizes(c *programClient) {
	r, sizes := &c.record, sizesOf(c.Client)
	if r.sizes == nil {
		r.sizes = sizes
	}
	for field, n := range sizes {
		want := r.sizes[field]
		if field == "client.events.log.warnings" {
			want++ // those about the whole client
		}
		if n > want && c.closing.Load() == nil {
			j.violate(sim.LikeNew, "%s has %d entries in %s, and had %d at first", c.id, n, field, want)
		}
	}
}

// checkUnused checks that the user's code runs for each lease that the store has. The caller holds mu.
func (j *judge) checkUnused() {
	used := make(map[backend.Lease]bool)
	for t := range j.terms {
		used[leaseOf(t)] = true
	}
	holders, _ := j.p.direct.Inspect(context.Background(), programNames)
	for _, h := range holders {
		switch l := (backend.Lease{Name: h.Name, Token: h.Token}); {
		case !h.Held || used[l]:
			delete(j.unused, l)
		case j.unused[l] > int((2*j.p.interval+tolerance)/storeInterval): // two renewals
			j.violate(sim.NoUnusedLease, "%s has the lease %v, and does not use it", h.Label, l)
		default:
			j.unused[l]++
		}
	}
}

// idle is called when the users of a client have stopped everything.
func (j *judge) idle(c *programClient) {
	if !c.isClosing() {
		time.Sleep(schedule.ShutdownTime) // after which the client records that a job was stopped
	}
	time.Sleep(3 * c.lease) // for releases and records that have failed
	j.awaitCheckSizes(c)
}

// awaitCheckSizes lets the next check call checkSizes. The client must have nothing to do.
func (j *judge) awaitCheckSizes(c *programClient) {
	j.setIdle(c, true)
	time.Sleep(2 * checkInterval)
	j.setIdle(c, false)
}

func (j *judge) setIdle(c *programClient, idle bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	c.record.idle = idle
}

// closed is called when Close has returned.
func (j *judge) closed(c *programClient) {
	j.mu.Lock()
	defer j.mu.Unlock()
	r := &c.record
	if !r.complete || len(r.leads) > 0 || r.pending != 0 {
		j.violate(sim.EventsTellHistory, "%s: Close has returned; the last event has come: %v, the terms %v have no end, and %d events are missing", c.id, r.complete, r.leads, r.pending)
	}
	if !maps.Equal(r.started, r.seen) {
		j.violate(sim.EventsTellHistory, "%s: tasks have started %v, by the events %v", c.id, r.seen, r.started)
	}
	if life := time.Since(r.opened); r.renewals > 5+3*int(life/c.interval) {
		j.violate(sim.ConstantCallRate, "%s: %d renewals in %v", c.id, r.renewals, life)
	}
	for run := range j.runs {
		if run.user.client == c {
			j.violate(sim.PairedCallbacks, "%s: Close has returned before %v", c.id, run)
		}
	}
}
