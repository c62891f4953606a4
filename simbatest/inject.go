package simbatest

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/sim"
)

// runStep waits for the moment of a step, and injects its fault. If the effect for which it waits
// does not come, a drawn fault hits a leader.
func (t *trial) runStep(s step) {
	if s.aim.set {
		t.waiting = new(s)
		t.runForPeriod(s.aim.at, func() bool { return t.waiting == nil || t.failed() })
		t.waiting = nil
		return
	}
	t.runFor(time.Duration(s.periods * float64(t.period())))
	if s.moment == beforeEffect || s.moment == afterEffect {
		t.waiting = new(s)
		// The lease covers a takeover after the previous fault.
		if t.runForPeriod(t.lease, func() bool { return t.waiting == nil || t.failed() }) {
			return
		}
		t.waiting = nil
	}
	targets := slices.DeleteFunc(slices.Clone(t.instances), func(in *instance) bool { return in.dead })
	leaders := slices.DeleteFunc(slices.Clone(targets), func(in *instance) bool { return len(in.terms) == 0 })
	if s.moment != atAnyProcess && len(leaders) > 0 {
		targets = leaders
	}
	if len(targets) > 0 && !t.failed() {
		t.inject(s, targets[s.skip%len(targets)], "")
	}
}

// inject begins a fault, unless the process has one of that kind, and plans its end. where
// continues the sentence that tells of it.
func (t *trial) inject(s step, in *instance, where string) {
	if s.fault == LostAnswer { // it has not met an effect
		s.fault, s.variant = Disconnect, true
	}
	if in.faults[s.fault] {
		return
	}
	in.faults[s.fault] = true
	t.active++
	length := time.Duration(s.leases * float64(t.lease))
	if period := t.period(); period > 2*t.lease && s.leases >= 2 && (s.fault == Pause || s.fault == Disconnect) {
		length += period.Round(time.Second) // so that the next leader has an effect meanwhile
	}
	begin := func(state, text string) { t.tellFault(in, state, text+where) }
	ended := func() { in.faults[s.fault] = false; t.active-- }
	endWith := func(undo func()) { t.after(length, nil, func() { undo(); ended() }) }
	cut := func(set func(c *condition, on bool)) {
		in.change(func(c *condition) { set(c, true) })
		endWith(func() {
			in.change(func(c *condition) { set(c, false) })
			t.tell(in, "healed", "is connected again")
		})
	}
	switch s.fault {
	case Crash:
		begin("crashed", "crashes")
		deployed := in.onDeath != nil // the deployment starts the next process
		t.kill(in)
		endWith(func() {
			if !deployed {
				t.restart(in)
			}
		})
	case Pause:
		if s.overtakenBy > 0 {
			begin("paused", fmt.Sprintf("is paused for up to %v", length))
		} else {
			begin("paused", fmt.Sprintf("is paused for %v", length))
		}
		in.node.actors.closed, in.node.effects.closed = true, true
		t.tellExpiry(in, length)
		resume := sync.OnceFunc(func() { in.overtaken = nil; t.resume(in, ended) })
		if t.after(length, nil, resume); s.overtakenBy > 0 {
			in.overtaken = &overtaking{s.overtakenBy, resume}
		}
	case Outage:
		length += 2 * t.period().Round(time.Second)
		begin("crashed", fmt.Sprintf("crashes with all other processes, for %v", length))
		t.outageUntil = max(t.outageUntil, t.now()+length)
		for _, victim := range t.instances {
			if !victim.dead && victim.onDeath == nil { // a deployment starts the next process
				t.after(length, nil, func() { t.restart(victim) })
			}
			if victim != in {
				t.tell(victim, "crashed", "crashes")
			}
			t.kill(victim)
		}
		endWith(func() {})
	case Disconnect:
		if !s.variant {
			begin("cut", fmt.Sprintf("is cut off from the store for %v", length))
			cut(func(c *condition, on bool) { c.disconnected = on })
		} else {
			begin("cut", fmt.Sprintf("gets no answers from the store for %v", length))
			cut(func(c *condition, on bool) { c.losesAnswers = on })
		}
	case Deploy:
		begin("deployed", "is told to shut down for a deployment")
		in.onDeath = func() { endWith(func() { t.restart(in) }) }
		t.after(0, &in.node.actors, in.cancel)
		t.after(2*t.lease, nil, func() { t.killAfterDrain(in) })
	case Drift:
		rate := 0.991
		if s.variant {
			rate = 1.009
		}
		begin("drift", fmt.Sprintf("has a clock with the rate %v for %v", rate, length))
		in.node.setClock(0, rate)
		endWith(func() { in.node.setClock(0, 1) })
	}
}

// overtaking is a pause that ends between two effects of the next leader. That is when a stale write
// can change what the leader has read, if its resource checks only writes.
type overtaking struct {
	effects int // of the next leader, until the pause ends
	resume  func()
}

// count ends the pause after the last of its effects.
func (o *overtaking) count() {
	if o.effects--; o.effects == 0 {
		o.resume()
	}
}

// overtake counts an effect of leader for each paused process from which it has taken a lease.
func (t *trial) overtake(leader *instance) {
	holds := func(old backend.Lease) bool {
		return slices.ContainsFunc(leader.terms, func(l backend.Lease) bool { return l.Name == old.Name && l.Token > old.Token })
	}
	for _, in := range t.instances {
		if in.overtaken != nil && slices.ContainsFunc(in.terms, holds) {
			in.overtaken.count()
		}
	}
}

// meetUnfinished counts an effect that the server has not finished, such as a write whose commit is
// held, for each paused process without a lease. No takeover would end that pause, so its effect
// would meet others only by chance.
func (t *trial) meetUnfinished(writer *instance) {
	for _, in := range t.instances {
		if in != writer && in.overtaken != nil && len(in.terms) == 0 {
			in.overtaken.count()
		}
	}
}

// killAfterDrain ends a deployment like a supervisor whose grace period covers [simba.Drain].
func (t *trial) killAfterDrain(in *instance) {
	if left := in.drainUntil + 2*t.lease - t.now(); in.drainUntil > 0 && left > 0 && !in.dead {
		t.after(min(left, t.lease), nil, func() { t.killAfterDrain(in) })
		return
	}
	t.tell(in, "crashed", "is killed, because it has not shut down")
	t.kill(in)
}

func (t *trial) tellFault(in *instance, state, text string) {
	if !t.failed() {
		t.story.faults++
		t.tell(in, state, fmt.Sprintf("FAULT %d: %s", t.story.faults, text))
	}
}

// tellExpiry adds the deadline of a paused process to the story, because its client cannot report it.
func (t *trial) tellExpiry(in *instance, pause time.Duration) {
	if len(in.terms) == 0 {
		return
	}
	if left := in.SessionSnapshot().Remaining; left < pause {
		t.after(left, nil, func() {
			for _, l := range in.terms {
				t.record(in, sim.Entry{Kind: sim.KindTerm, State: "ended", Name: l.Name, Token: l.Token, Text: "its term of " + t.leaseName(l.Name) + " expires"})
			}
		})
	}
}

// resume ends a pause. The user's code runs first, for up to a second, before the client notices
// what it has missed. That is the worst order for the user. It also keeps a select from finding both
// a tick and a cancelled context, between which Go would choose at random.
func (t *trial) resume(in *instance, ended func()) {
	t.tell(in, "resumed", "resumes")
	t.open(&in.node.effects)
	deadline := t.now() + time.Second
	var poll func()
	poll = func() {
		if in.effects > 0 && t.now() < deadline {
			t.after(effectLatency, nil, poll)
			return
		}
		t.open(&in.node.actors)
		ended()
	}
	poll()
}
