package simbatest

import (
	"slices"
	"time"

	"github.com/simba-go/simba/simbatest/internal/resource"
)

func init() {
	resource.HostOf = func(process any) resource.Host {
		if p := process.(*Process); p.trial != nil {
			return host{p}
		}
		return nil
	}
}

// shownWithHosts is [story.lastShown] in a case whose resources use a host.
const shownWithHosts = 60

// host implements [resource.Host].
type host struct{ *Process }

func (h host) Died() <-chan struct{} { return h.killed }

func (h host) OnDeath(f func()) {
	h.Call("", func() {
		in := h.trial.instanceOf(h.Process)
		in.afterDeath = append(in.afterDeath, f)
	})
}

func (h host) Effect(what string, apply func() (string, error), done func(error)) {
	t := h.trial
	h.submit(what, &event{run: func() {
		e := &pendingEffect{instance: t.instanceOf(h.Process), what: what, apply: apply, done: done}
		e.effects++
		t.story.lastShown = shownWithHosts
		t.continueEffect(e, h.node.around(effectLatency), func() { t.arrive(e) })
	}})
}

func (h host) Call(label string, f func()) {
	h.submit(label, &event{gate: &h.node.effects, wakesCode: true, run: func() {
		if !h.trial.instanceOf(h.Process).dead {
			h.trial.callResource(f)
		}
	}})
}

func (h host) Later(f func()) {
	t := h.trial
	t.isUnfinished = true
	e := new(event)
	e.run = func() {
		e.cancelled = true
		t.serverWork = slices.DeleteFunc(t.serverWork, func(other *event) bool { return other == e })
		before := t.story.effects
		t.callResource(f)
		if t.story.effects > before {
			t.story.followUps += t.story.effects - before
			t.overtake(t.instanceOf(h.Process))
		}
	}
	t.serverWork = append(t.serverWork, e)
	t.push(h.node.around(effectLatency), e)
}

func (h host) After(d time.Duration, f func()) {
	h.trial.after(d, nil, func() { h.trial.callResource(f) })
}

// finishServerWork calls the functions of [host.Later] early. They free locks, for which a fake
// would wait forever, because no other event runs during its effect.
func (t *trial) finishServerWork() {
	for len(t.serverWork) > 0 {
		t.serverWork[0].run()
	}
}

func (h host) ChooseEOF() bool {
	t := h.trial
	t.story.dependsOnEOF = true
	if t.plan.choosesEOF {
		t.tell(t.instanceOf(h.Process), "lost", "the connection ends with io.EOF, after which a driver may repeat the statement")
	}
	return t.plan.choosesEOF
}

func (h host) submit(label string, e *event) {
	h.node.submit(submission{source: fromGoroutine, label: label, goroutine: goroutineID(), event: e})
}

func (h host) Report(what, result string, err error) {
	t := h.trial
	t.consequences = append(t.consequences, func() { t.recordEffect(t.instanceOf(h.Process), what, result, err) })
}

// callResource calls a function of a resource outside of an effect.
func (t *trial) callResource(f func()) {
	_ = t.protect(func() error {
		f()
		return nil
	})
	if len(t.consequences) > 0 {
		t.recordConsequences()
		t.checkAlways()
	}
}

func (t *trial) recordConsequences() {
	for _, record := range t.consequences {
		record()
	}
	t.consequences = nil
}
