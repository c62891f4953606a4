package session

import (
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
)

// Inspector looks into a session that New would return.
type Inspector struct {
	session *session
	ctx     *timerContext
}

// NewWithInspector returns the behaviour of a session, and an inspector of it.
func NewWithInspector(c Config) (actor.Behavior, Inspector) {
	s := newSession(c)
	behavior, tracked := actor.AbortOnPanic(s), &timerContext{}
	return actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		tracked.Context = ctx
		if i := slices.IndexFunc(tracked.timers, func(t *trackedTimer) bool { return t.msg == msg }); i >= 0 {
			tracked.timers = slices.Delete(tracked.timers, i, i+1)
		}
		behavior.Receive(tracked, msg)
	}), Inspector{s, tracked}
}

// timerContext records the timers that have not fired and were not stopped.
type timerContext struct {
	actor.Context
	timers []*trackedTimer
}

func (c *timerContext) After(d time.Duration, msg actor.Message) actor.Timer {
	t := &trackedTimer{Timer: c.Context.After(d, msg), ctx: c, msg: msg}
	c.timers = append(c.timers, t)
	return t
}

type trackedTimer struct {
	actor.Timer
	ctx *timerContext
	msg actor.Message
}

func (t *trackedTimer) Stop() bool {
	t.ctx.timers = slices.DeleteFunc(t.ctx.timers, func(other *trackedTimer) bool { return other == t })
	return t.Timer.Stop()
}

// CheckTimers returns an error if a timer runs although it was replaced, or its call, request or session has ended.
func (i Inspector) CheckTimers() error {
	for _, t := range i.ctx.timers {
		if !i.needs(t) {
			return fmt.Errorf("the timer for %#v was not stopped", t.msg)
		}
	}
	return nil
}

func (i Inspector) needs(t *trackedTimer) bool {
	l, n := i.session.lifecycle, i.session.names
	switch m := t.msg.(type) {
	case openTimeout, renewTimeout, closeTimeout, releaseTimeout:
		return slices.Contains([]actor.Timer{l.opening.timeout, l.renewing.timeout, l.closing.call.timeout, n.releases.call.timeout}, actor.Timer(t))
	case renewNow, deadlineDue:
		return l.id != "" && (t == l.nextRenewal || t == l.deadlineTimer)
	case retryNow, queueCheckNow, releaseRetry:
		return slices.Contains([]actor.Timer{n.nextRetry, n.nextQueueCheck, n.releases.retry}, actor.Timer(t))
	case inspectTimeout:
		return t == i.session.inspections[m.id].timeout
	case acquireTimeout:
		return n.attempts[m.id] != nil && t == n.attempts[m.id].timer
	case forgetNow:
		return n.attempts[m.id] != nil
	case giveBackNow:
		return m.owner.candidacy != 0 && t == m.owner.collecting.timer
	case giveWayNow:
		return slices.Contains(slices.Collect(n.joins.all(m.request.names[0])), m.request)
	}
	return true
}

// ReleasedTokens counts the names whose released token the session remembers.
func (i Inspector) ReleasedTokens() int { return len(i.session.names.releases.tokens) }

// Footprint counts the entries in all maps and slices of the session.
func (i Inspector) Footprint() int {
	s := i.session
	return len(s.names.owners) + len(s.names.joins) + len(s.names.held) + len(s.names.attempts) + len(s.names.due) + len(s.awaitingOpen) +
		len(s.names.releases.pending) + len(s.names.releases.queue) + len(s.names.releases.perName) + len(s.names.releases.sent) +
		len(s.names.releases.tokens) + s.names.releases.confirmed.len() +
		len(s.names.watches.subscribers) + len(s.names.watches.watchers) + len(s.names.watches.atStore) +
		len(s.names.watches.changed) + len(s.names.watches.places) + len(s.names.watches.observers) + len(s.names.watches.lingering) +
		len(s.names.watches.awaited) + len(s.names.watches.freedAt) +
		len(s.names.waitingJoins) + len(s.names.candidates) + len(s.polls.waiting) +
		len(s.names.queues.joined) + len(s.names.queues.unwanted) + len(s.names.queues.leaving) + len(s.inspections) + len(s.lifecycle.closing.callers)
}

// Snapshot returns what View must have between two messages.
func (i Inspector) Snapshot() Snapshot {
	s := i.session.snapshot()
	s.Leases = len(i.session.names.held)
	return s
}

// Limits that the tests use.
const (
	KeptReleases       = keptReleases
	FullEvery          = fullEvery
	FullBelow          = smallSession
	MaxPendingAttempts = maxPendingAttempts
)
