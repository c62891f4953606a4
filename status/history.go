package status

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/observe"
)

// maxEvents is the number of recent events that are kept.
const maxEvents = 50

// history keeps what a snapshot does not have: the recent events, and when the terms of this process began and ended.
type history struct {
	client *simba.Client

	mu            sync.Mutex
	events        []event // the newest last
	terms         map[string]termTimes
	failedAttempt event // the last one to acquire leases
	limit         int   // number of terms at which those of elections that have stopped are removed
}

// termTimes are about one election. Times that are not known are zero.
type termTimes struct {
	token  uint64 // of the last term that began
	began  time.Time
	ended  time.Time // when the last term that has ended did so
	reason simba.Reason
	failed time.Time // when its task, run or callback last did so
}

func newHistory(c *simba.Client) *history {
	return &history{client: c, terms: make(map[string]termTimes), limit: 1000}
}

// record receives the events of the client.
func (h *history) record(r observe.Record) {
	if r.Kind == observe.KindElection || r.Kind == observe.KindSchedule {
		h.recordTerm(r)
	}
	h.recordFailure(r)
	if e, ok := describe(r); ok {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.add(e)
	}
}

// add adds an event. One that repeats the last one, or a warning with only warnings after it, replaces
// that one, so that attempts to reach the store do not displace all others.
func (h *history) add(e event) {
	e.Times = 1
	for i, last := range slices.Backward(h.events) {
		if last.Kind == e.Kind && last.Name == e.Name && last.Text == e.Text {
			e.Times += last.Times
			h.events = slices.Delete(h.events, i, i+1)
			break
		}
		if e.Level != warning || last.Level != warning {
			break
		}
	}
	if len(h.events) == 2*maxEvents {
		h.events = append(h.events[:0], h.events[maxEvents:]...)
	}
	h.events = append(h.events, e)
}

func (h *history) recordTerm(r observe.Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.terms[r.Name]
	switch e := r.Event.(type) {
	case observe.Elected:
		t.token, t.began = r.Token, r.Time
	case observe.Revoked:
		t.ended, t.reason = r.Time, e.Reason
	default:
		return
	}
	h.setTerm(r.Name, t)
}

// setTerm needs the lock.
func (h *history) setTerm(name string, t termTimes) {
	if len(h.terms) >= h.limit {
		h.removeStopped()
	}
	h.terms[name] = t
}

// removeStopped removes the terms of elections that have stopped. Programs may start any number of them.
func (h *history) removeStopped() {
	current := make(map[string]termTimes)
	for _, e := range h.client.Snapshot().Elections {
		if t, ok := h.terms[e.Name]; ok {
			current[e.Name] = t
		}
	}
	h.terms, h.limit = current, 2*len(current)+1000
}

// recent returns the recent events, the newest first.
func (h *history) recent() []event {
	h.mu.Lock()
	defer h.mu.Unlock()
	recent := make([]event, 0, maxEvents)
	for i := len(h.events) - 1; i >= 0 && len(recent) < maxEvents; i-- {
		recent = append(recent, h.events[i])
	}
	return recent
}

func (h *history) term(name string) termTimes {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.terms[name]
}

// event is an event on the page.
type event struct {
	Time  time.Time `json:"time"`  // of the last one
	Times int       `json:"times"` // how often it has happened in a row
	Level level     `json:"level"`
	Kind  string    `json:"kind"`
	Name  string    `json:"name"` // of the lease, or of the group
	Token uint64    `json:"token"`
	Text  string    `json:"text"`
	Error string    `json:"error"`
}

// level says how an operator should take something.
type level string

const (
	good    level = "good"
	warning level = "warning"
	bad     level = "bad"
	neutral level = "neutral"
)

// describe returns an event as the page shows it, or false for events that are frequent or of no interest there.
func describe(r observe.Record) (event, bool) {
	e := event{Time: r.Time, Level: neutral, Kind: string(r.Kind), Name: cmp.Or(r.Group, r.Name), Token: r.Token}
	set := func(l level, text string, err error) (event, bool) {
		e.Level, e.Text, e.Error = l, text, errorText(err)
		return e, true
	}
	switch v := r.Event.(type) {
	case observe.Elected:
		switch r.Kind {
		case observe.KindLock:
			return event{}, false
		case observe.KindPartition:
			return set(good, "a partition has moved to this process", nil)
		case observe.KindSeat:
			return set(good, "this process has joined the group", nil)
		}
		return set(good, "this process leads", nil)
	case observe.Revoked:
		return describeEnd(set, r.Kind, v.Reason)
	case observe.HandoverTimedOut:
		return set(warning, "the task did not return before its term was over", nil)
	case observe.TaskEnded:
		if v.Err != nil {
			return set(warning, "the task has failed", v.Err)
		}
	case observe.TaskResumed:
		partition, _ := group.ParseName(v.Name)
		e.Name, e.Token = cmp.Or(partition.Group, v.Name), v.Token
		return set(good, "the task runs again", nil)
	case observe.TaskDelayed:
		return set(bad, "the task may be what kills its process, and waits for "+duration(v.In), nil)
	case observe.WorkStalled:
		return set(bad, "the work has stalled: its watchdog of "+duration(v.Limit)+" has expired", nil)
	case observe.TaskOverrunning:
		return set(bad, "the task still runs although its term has ended", nil)
	case observe.CallbackFailed:
		return set(bad, "a callback has panicked", v.Err)
	case observe.CallbackHanging:
		return set(bad, v.Callback+" has not returned within "+duration(v.Took), nil)
	case observe.CallbackRefused:
		return set(warning, "the executor has refused a callback", v.Err)
	case observe.RunDraining:
		return set(neutral, "the handover waits for the run", nil)
	case observe.DrainEnded:
		if v.Cancelled {
			return set(warning, "the drain has ended, so the run is cancelled", nil)
		}
	case observe.TickWaits:
		return set(neutral, "a tick waits for the late run of "+v.For, nil)
	case observe.RunLate:
		return set(neutral, "a run begins "+duration(v.Late)+" late", nil)
	case observe.TimesDiffer:
		return set(bad, "its leader has different times: "+v.Leader, nil)
	case observe.RunOverdue:
		return set(bad, "a run ignores its timeout, and keeps later runs from starting in this process", nil)
	case observe.TickLost:
		if v.InDoubt {
			return set(warning, "a tick gets no run, because it may have had one", nil)
		}
		return set(warning, "the term ended before a tick could run", nil)
	case observe.RunEnded:
		if v.Stopped {
			return set(neutral, "a handover has stopped a run", nil)
		}
		if v.Err != nil {
			return set(warning, "a run has failed", v.Err)
		}
	case observe.TicksSkipped:
		return set(neutral, fmt.Sprintf("one run makes up for %d skipped ticks", v.Ticks), nil)
	case observe.RunInterrupted:
		return set(warning, "a run of an earlier term was interrupted", nil)
	case observe.TickAbandoned:
		return set(bad, fmt.Sprintf("a tick was given up after attempt %d", v.Attempts), nil)
	case observe.TickMissed:
		return set(warning, "a tick was dropped, because it was too late to start", nil)
	case observe.PausedTickSkipped:
		return set(neutral, "a tick that passed in a pause was skipped", nil)
	case observe.ScheduleStalled:
		return set(bad, "the schedule has no next tick", nil)
	case observe.TickAhead:
		return set(warning, "the last tick is in the future: check the clocks of all machines", nil)
	case observe.GroupBlocked:
		return set(bad, "partitions do not run", v.Err)
	case observe.GroupUnblocked:
		return set(good, "the partitions can run again", nil)
	case observe.NoteFailed:
		return set(warning, "the schedule cannot read or write its last tick, and does not run", v.Err)
	case observe.JobPaused, observe.JobResumed, observe.RunRequested, observe.StepDownRequested, observe.RequestsFailed:
		return describeRequest(set, r.Event)
	default:
		return describeClient(set, r.Event)
	}
	return e, false
}

// describeEnd describes the end of a term.
func describeEnd(set func(level, string, error) (event, bool), kind observe.Kind, reason simba.Reason) (event, bool) {
	what := "this process does not lead any more: "
	switch kind {
	case observe.KindLock:
		what = "the lock is lost: "
	case observe.KindPartition:
		what = "a partition has left this process: "
	case observe.KindSeat:
		what = "this process has left the group: "
	}
	switch {
	case !reason.Voluntary():
		return set(bad, what+reasonText(reason), nil)
	case kind == observe.KindLock:
		return event{}, false
	}
	return set(neutral, what+reasonText(reason), nil)
}

// describeClient describes an event about the client itself.
func describeClient(set func(level, string, error) (event, bool), e observe.Event) (event, bool) {
	switch v := e.(type) {
	case observe.SessionOpened:
		return set(good, "the session has begun", nil)
	case observe.SessionShortened:
		return set(warning, fmt.Sprintf("the store grants a lease of %s instead of %s", seconds(v.Granted), seconds(v.Asked)), nil)
	case observe.SessionSuspended:
		return set(warning, "a renewal has failed", v.Err)
	case observe.SessionResumed:
		return set(good, "renewals succeed again", nil)
	case observe.SessionEnded:
		if v.Reason.Voluntary() {
			return set(neutral, "the session is closed", nil)
		}
		if v.Frozen > 0 {
			return set(bad, "the session has ended: this process did not run for at least "+duration(v.Frozen.Truncate(time.Second)), nil)
		}
		return set(bad, "the session has ended: "+reasonText(v.Reason), nil)
	case observe.OpenFailed:
		return set(warning, "the store did not open a session", v.Err)
	case observe.CallFailed:
		return set(warning, "a call to the store has failed: "+string(v.Operation), v.Err)
	case observe.CallsResumed:
		return set(good, "calls to the store succeed again: "+string(v.Operation), nil)
	case observe.HolderExpired:
		return set(warning, fmt.Sprintf("took over a lease from %q without notice of a release; that process may have died, lost the store, or released it just now", v.Holder), nil)
	case observe.GrantsWithheld:
		return set(warning, fmt.Sprintf("the store grants no lease for %s, because earlier ones may still be valid", seconds(v.For)), nil)
	case observe.EngineFailed:
		return set(bad, "a bug of Simba or of the store; please report it", v.Err)
	case observe.Dropped:
		return set(warning, fmt.Sprintf("%d events are missing here", v.Count), nil)
	case observe.Closed:
		return set(neutral, "the client has closed", nil)
	}
	return event{}, false
}

// describeRequest describes an event about the request of an operator.
func describeRequest(set func(level, string, error) (event, bool), e observe.Event) (event, bool) {
	switch v := e.(type) {
	case observe.JobPaused:
		return set(neutral, "paused by "+strconv.Quote(v.By), nil)
	case observe.JobResumed:
		return set(good, "the pause has ended", nil)
	case observe.RunRequested:
		return set(neutral, "a run was requested by "+strconv.Quote(v.By), nil)
	case observe.StepDownRequested:
		return set(neutral, "a handover was requested by "+strconv.Quote(v.By), nil)
	case observe.RequestsFailed:
		return set(warning, "the requests of operators cannot be read or confirmed", v.Err)
	}
	return event{}, false
}
