package stall

import (
	"context"
	"slices"

	"github.com/simba-go/simba/term"
)

// This file tells a closing client which work is left.

// HasOnlyStalledWork reports whether a closing client waits for stalled work, and for nothing else.
// A lock that such work has taken without its context counts as other work.
func (m *Monitor) HasOnlyStalledWork() (found bool) {
	stalled := make(map[string]bool)
	for t := range m.Overruns.All() {
		if !term.HasStalled(t) {
			return false
		}
		stalled[t.Name()] = true
		found = true
	}
	isStalled := func(h Holder) bool {
		e, isElection := h.(Election)
		overruns := isElection && stalled[e.Name()] && e.IsOverrunning()
		return overruns || slices.ContainsFunc(h.Terms(), term.HasStalled)
	}
	m.Mutex.Lock()
	defer m.Mutex.Unlock()
	for r := range m.Registry.All() {
		switch r := r.(type) { // the schedules of a set are resources themselves
		case Key:
			if !r.HasStalled() {
				return false
			}
		case Holder:
			if !isStalled(r) {
				return false
			}
			found = true
		case Group:
			for e := range r.Elections() {
				if !isStalled(e) {
					return false
				}
				found = true
			}
		}
	}
	return found
}

// RunningWork returns the names of the leases under which functions of the user run, in any order and
// with repetitions.
func (m *Monitor) RunningWork() (names []string) {
	m.eachHolder(func(h Holder) {
		for _, t := range h.Terms() {
			if term.Goroutine(t) != 0 {
				names = append(names, t.Name())
			}
		}
		if e, ok := h.(Election); ok && e.IsRevoking() {
			names = append(names, e.Name())
		}
	})
	for t := range m.Overruns.All() {
		names = append(names, t.Name())
	}
	return names
}

// AwaitFunctions waits until no function runs under a valid term, or ctx is done. Call it after Close
// has begun.
func (m *Monitor) AwaitFunctions(ctx context.Context) {
	for ctx.Err() == nil {
		var busy []*term.Term
		m.eachHolder(func(h Holder) {
			for _, t := range h.Terms() {
				if term.Goroutine(t) != 0 && t.Valid() {
					busy = append(busy, t)
				}
			}
		})
		if len(busy) == 0 {
			return
		}
		for _, t := range busy {
			m.Registry.AwaitReturn(ctx, t)
		}
	}
}

// eachHolder calls f under the mutex for each resource with terms, and each election of a group.
func (m *Monitor) eachHolder(f func(Holder)) {
	m.Mutex.Lock()
	defer m.Mutex.Unlock()
	for r := range m.Registry.All() {
		switch r := r.(type) { // the schedules of a set are resources themselves
		case Holder:
			f(r)
		case Group:
			for e := range r.Elections() {
				f(e)
			}
		}
	}
}
