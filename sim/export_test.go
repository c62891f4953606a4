package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// This file lets tests simulate bugs that the library does not have.

// EmitEvent makes the client report an event.
func (c *Client) EmitEvent(e observe.Event) { c.sink(e) }

// SetSnapshot replaces the snapshot of the client's session.
func (c *Client) SetSnapshot(v session.Snapshot) { c.view.Store(&v) }

// AsElection makes the monitor take an actor of the client for an election of that name.
func (c *Client) AsElection(ref actor.Ref, name string) *Election {
	e := &Election{name: name, client: c, ref: ref}
	e.SetStatus(election.Candidate)
	c.cluster.Monitor.nodeRecord(c.Node).actorRecord(ref).election = e
	return e
}

// AsSchedule makes the monitor take an actor of the client for a schedule. The function that it returns sets the last time that the
// schedule has read from the wall clock.
func (c *Client) AsSchedule(ref actor.Ref, p *schedule.Plan) (readClock func(schedule.Moment)) {
	r := &rhythm{plan: p}
	c.cluster.Monitor.nodeRecord(c.Node).actorRecord(ref).schedule = r
	return func(m schedule.Moment) { r.wallClock = m }
}

// SetStatus replaces the status of the election.
func (e *Election) SetStatus(s election.Status) {
	e.view.Store(&election.Snapshot{Name: e.name, Status: s})
}

// StoreAddress returns the address of the store.
func (c *Cluster) StoreAddress() actor.Ref { return &c.storeAddress }

// ReplaceStore replaces the store's actor. StoreFaults still apply to b.
func (c *Cluster) ReplaceStore(b actor.Behavior) {
	c.storeAddress.Bind(c.Store.Spawn("replaced server", &faultyStore{store: b, cluster: c}))
}

// Guarded returns the resource that checks tokens.
func (c *Cluster) Guarded() actor.Ref { return c.checkedResource }

// Unguarded returns the resource without a check.
func (c *Cluster) Unguarded() actor.Ref { return c.uncheckedResource }

// BrokenResource returns a resource that accepts every token, although the monitor expects
// it to check them.
func (c *Cluster) BrokenResource() actor.Ref {
	return c.resource.Spawn("careless", &resource{highest: make(map[string]uint64), onWrite: func(w Write, accepted bool) {
		c.Monitor.onWrite(w, true, accepted)
	}})
}

// StopReturned tells the host that the caller's Stop has returned.
func (h *fakeHost) StopReturned() { h.onStopReturned() }

// Ref returns the election's actor.
func (e *Election) Ref() actor.Ref { return e.ref }

// SetScope sets the subject of the following choices.
func (w *World) SetScope(what string) { w.setScope(what) }

// Hide hides messages, events and the durations of timers from the contracts of the actors of a kind, as if these had left them out.
func (c *Cluster) Hide(kind string, hidden func(any) bool) {
	c.onStep = slices.Insert(c.onStep, 0, func() {
		if s := &c.Monitor.step; s.actor != nil && strings.Contains(s.actor.name, "/"+kind) {
			s.sent = slices.DeleteFunc(s.sent, func(m sentMessage) bool { return hidden(m.msg) })
			s.events = slices.DeleteFunc(s.events, func(e observe.Event) bool { return hidden(e) })
			s.timers = slices.DeleteFunc(s.timers, func(d time.Duration) bool { return hidden(d) })
		}
	})
}

// The names that only the tests of this package need.

type (
	Address  = address
	FakeHost = fakeHost
)

var (
	EndedIsInvalid        = endedIsInvalid
	ExpiredIsFinal        = expiredIsFinal
	NewFakeHost           = newFakeHost
	NoStaleWin            = noStaleWin
	NoStaleWrite          = noStaleWrite
	OneInFlight           = oneInFlight
	OneTermPerLock        = oneTermPerLock
	OneTimer              = oneTimer
	PassedDeadlineStays   = passedDeadlineStays
	PauseAfterFailure     = pauseAfterFailure
	RenewalEndsOlderTerms = renewalEndsOlderTerms
	RenewsInTime          = renewsInTime
	TrueAnswers           = trueAnswers
	UniqueSessions        = uniqueSessions
)
