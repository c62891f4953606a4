package status

import (
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/observe"
)

// A snapshot keeps the last error of an election or group after its recovery, and has no time for it.
// The page takes that time from the events.

// failure describes such an error.
type failure struct {
	Time time.Time // zero if it was before the call of Page
	Past bool      // it does not describe the present, so it is not red
}

// recordFailure keeps the time of an event that sets the last error of a snapshot.
func (h *history) recordFailure(r observe.Record) {
	var failed bool
	switch e := r.Event.(type) {
	case observe.TaskEnded:
		failed = e.Err != nil
	case observe.RunEnded:
		failed = e.Err != nil && !e.Stopped
	case observe.CallbackFailed, observe.CallbackRefused, observe.WorkStalled, observe.RunOverdue, observe.NoteFailed:
		failed = r.Kind != observe.KindLock
	case observe.CallFailed:
		if e.Operation == observe.Acquire {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.failedAttempt = event{Time: r.Time, Error: errorText(e.Err)}
		}
	}
	if !failed {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.terms[r.Name]
	t.failed = r.Time
	h.setTerm(r.Name, t)
}

// electionFailure describes the LastErr of e. An attempt has failed for all its names at the same time.
func (h *history) electionFailure(e simba.ElectionSnapshot, l leader) failure {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.terms[e.Name]
	f := failure{Time: t.failed}
	if a := h.failedAttempt; a.Error != "" && a.Time.After(f.Time) && strings.Contains(errorText(e.LastErr), a.Error) {
		f.Time = a.Time
	}
	f.Past = l.State == elsewhere || l.State == here && (e.Running || t.began.After(f.Time))
	return f
}

// groupFailures describes, by name, the LastErr of each group for which that is the error of a task.
// The list of jobs shows whether a partition still fails.
func (h *history) groupFailures(groups []simba.GroupSnapshot) map[string]failure {
	failures := make(map[string]failure)
	for _, g := range groups {
		if e, ok := g.LastErr.(*group.TaskError); ok { // the methods of the user's errors may panic
			failures[g.Name] = failure{Time: h.term(e.Name).failed, Past: true}
		}
	}
	return failures
}

// GroupFailure describes the LastErr of a group.
func (v *view) GroupFailure(name string) failure { return v.groupFailures[name] }

// ElectionFailure describes the LastErr of an election.
func (v *view) ElectionFailure(name string) failure { return v.electionFailures[name] }
